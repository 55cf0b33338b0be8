#include "postgresql/deployment.hpp"

#include <future>

namespace queen::test {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;

using Pooler = DeploymentTest;

constexpr const char* kTransactionMode =
    "pool_mode = transaction\ndefault_pool_size = 3\nserver_round_robin = 1";

TEST_F(Pooler, BrokersInstallAndWorkInTransactionMode) {
    const PgBouncer pooler(server, kTransactionMode);
    const auto options = broker_options(pooler.conninfo(database));
    auto other = std::async(std::launch::async, [&] { return BrokerProcess(options).stop(); });
    const BrokerProcess broker(options);
    EXPECT_EQ(other.get(), 0);
    EXPECT_EQ(
        sql.integer(
            "select count(*) from pg_locks where locktype = 'advisory' and objid = 778120010"),
        0);
    expect_concurrent_traffic_succeeds(broker);
}

TEST_F(Pooler, SettingsApplyToEachTransactionAndDoNotReachOtherClients) {
    for (const char* setting : {"synchronous_commit = off", "statement_timeout = '1min'",
                                "default_transaction_isolation = serializable"}) {
        sql.script("alter database " + database + " set " + setting);
    }
    const PgBouncer pooler(server, kTransactionMode);
    const BrokerProcess broker(broker_options(pooler.conninfo(database)));
    sql.script(R"sql(
        create view public.settings as select concat_ws(' ', current_setting('synchronous_commit'),
            current_setting('statement_timeout'), current_setting('transaction_isolation'));
        create table public.seen (settings text);
        create function public.note() returns trigger language plpgsql as
            $$ begin insert into public.seen table public.settings; return null; end $$;
        create constraint trigger at_commit after insert on queen.log_segments initially deferred
            for each row execute function public.note())sql");
    Api(broker.port()).push_ids("q", "p", {"a"});
    EXPECT_EQ(sql.one("table public.seen"), "on 33s read committed");

    SqlSession neighbour(pooler.conninfo(database));
    for (int backend = 0; backend < 3; ++backend) {
        EXPECT_EQ(neighbour.one("table public.settings"), "off 1min serializable");
        EXPECT_EQ(neighbour.integer("select count(*) from pg_prepared_statements"), 0);
    }
}

TEST_F(Pooler, APushThatTimesOutIsCancelledInEitherMode) {
    for (const std::string mode : {"session", "transaction"}) {
        SCOPED_TRACE(mode);
        const PgBouncer pooler(server, "pool_mode = " + mode);
        const BrokerProcess broker(
            broker_options(pooler.conninfo(database), "statement_timeout: 1s"));
        Api api(broker.port());
        sql.script("begin; lock table queen.log_segments in exclusive mode");
        EXPECT_THAT(column(api.push_ids("q", "p", {mode}), "status"), ElementsAre("error"));
        sql.wait_for("not exists (select from pg_locks where not granted)");
        sql.script("commit");
        EXPECT_THAT(column(api.push_ids("q", "p", {mode}), "status"), ElementsAre("queued"));
    }
}

TEST_F(Pooler, ASmallPoolInSessionModeFailsNoRequest) {
    const PgBouncer pooler(server, "pool_mode = session\ndefault_pool_size = 3");
    expect_concurrent_traffic_succeeds(BrokerProcess(broker_options(pooler.conninfo(database))));
}

TEST_F(Pooler, MeshPgIsRejectedInTransactionModeOnly) {
    for (const char* settings : {"pool_mode = transaction", kTransactionMode}) {
        const PgBouncer pooler(server, settings);
        const auto exit =
            BrokerProcess::run_to_end(with_meshpg(broker_options(pooler.conninfo(database))));
        EXPECT_NE(exit.status, 0);
        EXPECT_THAT(exit.output, HasSubstr("LISTEN does not work through a pooler"));
    }
    const PgBouncer pooler(server, "pool_mode = session");
    BrokerProcess broker(with_meshpg(broker_options(pooler.conninfo(database))));
    EXPECT_TRUE(broker.printed("channel queen_mesh\n", 60s)) << broker.output();
}

// The first pooler still accepts logins, and the second still reports in_hot_standby = on.
TEST(PoolerOnEachHost, TheBrokerAndMeshPgFollowAPromotion) {
    TestPostgres primary;
    Standby standby(primary);
    const PgBouncer first(primary, "pool_mode = session\nserver_login_retry = 1");
    const PgBouncer second(standby.host(), "pool_mode = session");
    const BrokerProcess broker(with_meshpg(
        broker_options("user=queen dbname=postgres host=127.0.0.1,127.0.0.1 port=" +
                       std::to_string(second.port()) + "," + std::to_string(first.port()))));
    Api api(broker.port());
    ASSERT_THAT(column(api.push_ids("q", "p", {"before"}), "status"), ElementsAre("queued"));
    SqlSession promoted(standby.conninfo("postgres"));
    promoted.wait_for("pg_last_wal_replay_lsn() >= $1",
                      {primary.execute("postgres", "select pg_current_wal_lsn()")});
    primary.kill9();
    promoted.script("select pg_promote()");

    ASSERT_TRUE(eventually([&] { return api.push_ids("q", "p", {"after"}).status == 201; }))
        << broker.output();
    EXPECT_THAT(api.pop("q", "batch=10&wait=true").ids(), ElementsAre("before", "after"));
    promoted.wait_for("exists (select from pg_stat_activity "
                      "where application_name = 'queen-meshpg' and query like '%pg_notify%')");
}

} // namespace
} // namespace queen::test
