#include "cli/command_line.hpp"
#include "cli/operations/checks.hpp"
#include "harness/sql_session.hpp"
#include "support/postgres.hpp"

#include <gmock/gmock.h>

#include <limits>

namespace queen::test {
namespace {

using namespace ::testing;
using Status = ctl::Finding::Status;

/// Runs the command as a role without privileges.
class Doctor : public Test {
protected:
    Doctor() { sql.script("create schema queen; create role " + name + " login"); }

    /// "STATUS: DETAIL" of one check, or "ok".
    std::string check(const std::string& check_name, const std::string& snapshot_age = "1h") {
        const auto outcome =
            ctl::testing::command_line({"doctor", "--json", "--data", data.path(), "--database",
                                        url, "--snapshot-age", snapshot_age},
                                       "", {{"DB_POOL_SIZE", "8"}});
        EXPECT_EQ(outcome.exit, ctl::Exit::failed) << "the test server runs without fsync";
        const auto document = json::Document::parse(outcome.out);
        const auto finding = document.value().root()[check_name];
        const std::string status(finding["status"].string());
        EXPECT_EQ(finding["advice"].string().empty(), status == "ok");
        return status == "ok" ? status : status + ": " + std::string(finding["detail"].string());
    }

    TempDirectory data;
    std::string name = TestPostgres::shared().create_database();
    SqlSession sql{TestPostgres::shared().conninfo(name)};
    std::string url = TestPostgres::shared().conninfo(name) + " user=" + name;
};

TEST_F(Doctor, ReportsOnlyDurabilityOnTheTestServer) {
    EXPECT_EQ(check("durability"), "error: fsync is off, full_page_writes is off");
    for (const char* other : {"database", "writes", "replication", "autovacuum", "dead rows",
                              "wraparound", "snapshots", "replication slots", "connections"}) {
        EXPECT_EQ(check(other), "ok") << other;
    }
}

TEST_F(Doctor, FindsATableThatIsNotVacuumed) {
    sql.script("create table queen.t with (autovacuum_enabled = off, fillfactor = 90) as "
               "select generate_series(1, 100001); delete from queen.t;"
               "select pg_stat_force_next_flush()");
    sql.wait_for("pg_stat_get_dead_tuples('queen.t'::regclass) > 0");
    EXPECT_EQ(check("autovacuum"), "error: disabled for queen.t");
    EXPECT_EQ(check("dead rows"), "warning: 100001 in queen.t");
}

TEST_F(Doctor, NamesAnOldSnapshotAndAnInactiveSlot) {
    SqlSession reader(url);
    reader.script("begin isolation level repeatable read; select 1");
    EXPECT_EQ(check("snapshots"), "ok");
    EXPECT_THAT(check("snapshots", "0s"), HasSubstr("process " + std::to_string(reader.pid())));

    sql.script("select pg_create_physical_replication_slot('forgotten')");
    EXPECT_EQ(check("replication slots"), "warning: forgotten is inactive");
    sql.script("select pg_drop_replication_slot('forgotten')");
}

TEST_F(Doctor, FindsTheLimitsOfTheRole) {
    sql.script("alter role " + name + " connection limit 8; alter role " + name +
               " set default_transaction_read_only = on");
    const SqlSession other(url);
    EXPECT_THAT(check("connections"),
                StartsWith("warning: the role's CONNECTION LIMIT leaves 7 free"));
    EXPECT_EQ(check("writes"), "error: the database is read-only");
}

TEST_F(Doctor, ChecksTheMachineWithoutADatabase) {
    url += " dbname=missing";
    EXPECT_THAT(check("database"), AllOf(StartsWith("error"), HasSubstr("does not exist")));
    EXPECT_THAT(check("file descriptors"), StartsWith("skipped"));

    constexpr auto kHuge = std::numeric_limits<std::uintmax_t>::max();
    EXPECT_EQ(ctl::check_disk("disk", data.path() + "/not/yet", kHuge).status, Status::error);
    EXPECT_THAT(ctl::check_disk("disk", data.path(), 0).status, AnyOf(Status::ok, Status::warning));
    EXPECT_EQ(ctl::check_descriptors(getpid(), 10).status, Status::ok);
    EXPECT_EQ(ctl::check_descriptors(getpid(), std::int64_t{1} << 40).status, Status::warning);
}

TEST_F(Doctor, ReportsCommitsThatWaitForAMissingStandby) {
    auto& server = TestPostgres::shared();
    const auto require = [&](const std::string& names) {
        sql.script("alter system set synchronous_standby_names = '" + names + "'");
        sql.script("select pg_reload_conf()");
        sql.wait_for("current_setting('synchronous_standby_names') = $1", {names});
    };
    const SqlSession standby(server.conninfo(name) + " replication=database application_name=Db2");
    EXPECT_EQ(check("replication"), "warning: a failover can lose confirmed messages");
    for (const char* names : {"db3", "db", "ANY 2 (db2, db3)", "2 (*)", "\"db2,db3\""}) {
        require(names);
        EXPECT_THAT(check("writes"), StartsWith("error: commits wait for")) << names;
        EXPECT_THAT(check("replication"), StartsWith("error: commits wait for")) << names;
    }
    for (const char* names : {"db2", "*", "db3, \"DB2\"", "first 1 (db3,db2)"}) {
        require(names);
        EXPECT_EQ(check("writes"), "ok") << names;
        EXPECT_EQ(check("replication"), "ok") << names;
    }
    require("");
}

} // namespace
} // namespace queen::test
