// A schema 8 database with limits, workflows and notices, and brokers of that schema during the
// upgrade.
#include "sql/upgrade/served_dump.hpp"
#include "support/sql_files.hpp"

#include <gmock/gmock.h>

namespace queen::test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class UpgradeFromSchema8 : public ServedDump {
protected:
    UpgradeFromSchema8() : ServedDump("release_8.sql") {}

    static std::vector<std::string> pop_key(Api& api, const std::string& queue,
                                            const std::string& key) {
        const Popped popped = Api::read_pop(
            api.http.get("/api/v1/pop/queue/" + queue + "/partition/" + key + "?batch=9"));
        EXPECT_LT(popped.status, 300) << popped.body;
        return popped.ids();
    }

    /// Acknowledges a job under the lease that it has in the dump.
    std::string ack_running(Api& api, const std::string& job, const std::string& status) {
        const auto row = sql.query("select j.transaction_id, j.partition_id, (s.run).lease from "
                                   "queen.jobs j, queen._job_status(j) s where j.job_id = $1",
                                   {job});
        Message message;
        message.transaction_id = row.get(0, 0);
        message.partition_id = row.get(0, 1);
        message.lease_id = row.get(0, 2);
        return api.ack(message, status);
    }
};

// The queue may run four jobs: one for each key, but two for `gold`. a1 and gold1 are running.
TEST_F(UpgradeFromSchema8, RunningJobsCountAgainstLimitsAndOverrides) {
    Api api = start();
    EXPECT_EQ(schema(sql), fresh_schema());
    EXPECT_THAT(pop_key(api, "limited", "a"), IsEmpty());
    EXPECT_THAT(pop_key(api, "limited", "gold"), ElementsAre("gold2"));
    EXPECT_THAT(pop_key(api, "limited", "b"), ElementsAre("b1"));
    EXPECT_THAT(pop_key(api, "limited", "c"), IsEmpty());
    EXPECT_EQ(ack_running(api, "a1", "completed"), "true");
    EXPECT_THAT(pop_key(api, "limited", "c"), ElementsAre("c1"));
}

TEST_F(UpgradeFromSchema8, HoldsAndSpentRatesStay) {
    Api api = start();
    EXPECT_THAT(pop_key(api, "rated", "r"), IsEmpty());
    api.configure("rated", R"({"rate": ""})");
    EXPECT_THAT(pop_key(api, "rated", "r"), ElementsAre("r3"));
    for (const std::string queue : {"limited", "held"}) {
        EXPECT_THAT(pop_key(api, queue, "h"), IsEmpty()) << queue;
        api.http.post("/api/v1/resources/queues/" + queue + "/unthrottle", "{}");
        EXPECT_THAT(pop_key(api, queue, "h"), ElementsAre("h2")) << queue;
    }
}

TEST_F(UpgradeFromSchema8, SuspendedJobsKeepTheirRecordsAndResume) {
    Api api = start();
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/sleeps/steps?version=2").body,
                AllOf(HasSubstr("receipt 17"), HasSubstr("card declined"), HasSubstr("sent early"),
                      HasSubstr(R"("nap")")));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/sleeps").body, HasSubstr("half done"));
    api.http.post("/api/v1/jobs/flows/waits/signals/yes", R"({"value": 7})");
    EXPECT_THAT(next_job(api, "flows"), HasSubstr(R"("jobId":"waits")"));
    api.http.get("/api/v1/pop/queue/children?autoAck=true&wait=true&timeout=30000");
    EXPECT_THAT(next_job(api, "flows"), HasSubstr(R"("jobId":"joins")"));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/joins/children?name=all").body,
                HasSubstr("first result"));
    EXPECT_THAT(api.http.get("/api/v1/schedules").body, HasSubstr("schedule:nightly"));
}

TEST_F(UpgradeFromSchema8, SentAndWaitingNoticesArrive) {
    Api api = start();
    EXPECT_THAT(next_job(api, "hooks$failures"), HasSubstr("arguments of dead"));
    ack_running(api, "cancelled", "failed");
    EXPECT_THAT(next_job(api, "hooks$failures"), HasSubstr("arguments of cancelled"));
}

// A running broker sends and reads these by position.
TEST_F(UpgradeFromSchema8, NoRowTypeChanges) {
    const std::string types =
        "select relname, array(select attname || ' ' || atttypid from pg_attribute where attrelid "
        "= c.oid order by attnum) as fields from pg_class c "
        "where relnamespace = 'queen'::regnamespace and relkind = 'c'";
    sql.script("create table released as " + types);
    install_schema(sql);
    EXPECT_EQ(sql.query("select relname from released r join (" + types +
                        ") t using (relname) where r.fields <> t.fields")
                  .column(0),
              "");
}

// A running broker has prepared its calls, and fails if their result type changes.
TEST_F(UpgradeFromSchema8, EveryFunctionThatItsBrokerCallsKeepsItsArgumentsAndResult) {
    const std::string functions =
        "select proname, pg_get_function_result(oid) as result, pronargs - pronargdefaults as "
        "required, proargtypes::text || ' ' as types, (select array_agg(a) from "
        "unnest(proargnames, proargmodes) u (a, mode) where mode is null or mode = 'i') as names "
        "from pg_proc where pronamespace = 'queen'::regnamespace";
    sql.script("create table released as " + functions);
    sql.query(
        "delete from released where proname <> all (regexp_split_to_array($1, '[[:space:]]+'))",
        {text_of("release_8_calls.txt")});
    ASSERT_GT(sql.integer("select count(*) from released"), 100);
    install_schema(sql);
    EXPECT_EQ(sql.query("select proname from released r where not exists (select from (" +
                        functions +
                        ") f where f.proname = r.proname and f.result = r.result and f.required <= "
                        "r.required and starts_with(f.types, ltrim(r.types)) and "
                        "coalesce(f.names @> r.names, true))")
                  .column(0),
              "");
}

// Each installer statement commits by itself, so running brokers see every intermediate schema. A
// changed result type fails on the old connection, and an ambiguous name on a new one.
TEST_F(UpgradeFromSchema8, ItsBrokersGetTheSameResultsAfterEveryStatement) {
    const auto old_broker = [&] {
        SqlSession session(server().conninfo(database));
        session.script(text_of("release_8_statements.sql"));
        return session;
    };
    const auto replay = [](SqlSession& session) {
        session.script("begin");
        auto results = session.one("select pg_temp.work()");
        session.script("rollback");
        return results;
    };
    auto broker = old_broker();
    const auto expected = replay(broker);
    EXPECT_THAT(expected, HasSubstr("shared"));
    for (const auto& step : pending_steps(sql)) {
        SCOPED_TRACE("after " + step.description);
        sql.script(step.sql);
        auto reconnected = old_broker();
        ASSERT_EQ(replay(broker), expected);
        ASSERT_EQ(replay(reconnected), expected);
    }
}

} // namespace
} // namespace queen::test
