// Moves a broker's data to another server with the SQL of docs/postgresql.md.
#include "base/text/text_input.hpp"
#include "postgresql/deployment.hpp"
#include "support/paths.hpp"

namespace queen::test {
namespace {

using testing::ElementsAre;

/// A SQL block of the section "Logical replication", counted from 0.
std::string documented_sql(int number) {
    const std::string page = read_input(source_path("docs/postgresql.md"), 1U << 20U).value();
    const std::string fence = "```sql\n";
    std::size_t at = page.find("## Logical replication");
    for (int i = 0; i <= number; ++i) {
        at = page.find(fence, at) + fence.size();
    }
    return page.substr(at, page.find("```", at) - at);
}

TEST(LogicalReplication, TheSubscriberScansNoPartitionsAndCanTakeOver) {
    const TestPostgres publisher(std::map<std::string, std::string>{{"wal_level", "logical"}});
    TestPostgres subscriber;
    SqlSession source(publisher.conninfo()), target(subscriber.conninfo());
    BrokerProcess before(broker_options(publisher.conninfo()));
    const Daemon tools;
    const std::string dump = tools.directory() + "/schema.sql";
    tools.run({server_program("pg_dump"), "--schema-only", "--schema=queen", "--file=" + dump,
               publisher.conninfo()});
    tools.run({server_program("psql"), "-v", "ON_ERROR_STOP=1", "-f", dump, subscriber.conninfo()});
    target.script(documented_sql(0));
    source.script(documented_sql(1));
    target.script("alter system set wal_retrieve_retry_interval = '10ms'");
    target.script("select pg_reload_conf()");
    target.script("create subscription queen connection $$" + publisher.conninfo() +
                  "$$ publication queen");
    target.wait_for("bool_and(srsubstate = 'r') from pg_subscription_rel");

    constexpr int kPushes = 50;
    Api api(before.port());
    for (int i = 0; i < kPushes; ++i) {
        ASSERT_EQ(api.push_ids("q", "p", {std::to_string(i)}).status, 201);
    }
    const std::string trace = R"({"transactionId":"0","data":{},"partitionId":")" +
                              source.one("select id from queen.log_partitions") + "\"}";
    ASSERT_EQ(api.http.post("/api/v1/traces", trace).status, 201);
    ASSERT_EQ(before.stop(), 0);
    target.wait_for("exists (select from queen.traces)");
    target.script("drop subscription queen"); // its worker reports statistics when it exits
    const std::string statistics = " from pg_stat_user_tables where relname = 'log_partitions'";
    target.wait_for("n_tup_upd >= $1" + statistics, {kPushes - 1});
    EXPECT_LT(target.integer("select seq_scan" + statistics), 10);

    target.script(documented_sql(2));
    const BrokerProcess after(broker_options(subscriber.conninfo()));
    Api moved(after.port());
    EXPECT_THAT(column(moved.push_ids("q", "p", {"0", "new"}), "status"),
                ElementsAre("duplicate", "queued"));
    EXPECT_EQ(moved.pop("q", "batch=100&wait=true").messages.size(), kPushes + 1U);
    EXPECT_EQ(moved.http.post("/api/v1/traces", trace).status, 201);
}

} // namespace
} // namespace queen::test
