// A schema 7 database with suspended workflows, and brokers of that schema during the upgrade.
#include "sql/upgrade/served_dump.hpp"
#include "support/sql_files.hpp"

#include <gmock/gmock.h>

namespace queen::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;

class UpgradeFromSchema7 : public ServedDump {
protected:
    UpgradeFromSchema7() : ServedDump("release_7.sql") {}

    static std::string next_job(Api& api, const std::string& queue) {
        return api.http.get("/api/v1/pop/queue/" + queue + "?batch=1&wait=true&timeout=30000").body;
    }
};

TEST_F(UpgradeFromSchema7, SuspendedJobsKeepTheirStepsAndSignals) {
    Api api = start();
    EXPECT_EQ(schema(sql), fresh_schema());
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows?state=suspended").body,
                AllOf(HasSubstr(R"("sleeps")"), HasSubstr(R"("waits")"), HasSubstr(R"("joins")")));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/sleeps/steps").body, HasSubstr("charge"));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/waits/steps").body,
                AllOf(HasSubstr("first"), HasSubstr("early")));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/timed%20out").body, HasSubstr("StepTimeoutError"));
    EXPECT_THAT(api.http.get("/api/v1/schedules").body, HasSubstr("schedule:nightly"));
}

TEST_F(UpgradeFromSchema7, ASignalAndTheLastChildResumeTheirJobs) {
    Api api = start();
    api.http.post("/api/v1/jobs/flows/waits/signals/approved", R"({"value": 7})");
    EXPECT_THAT(next_job(api, "flows"), HasSubstr(R"("jobId":"waits")"));
    api.http.get("/api/v1/pop/queue/children?autoAck=true&wait=true&timeout=30000");
    EXPECT_THAT(next_job(api, "flows"), HasSubstr(R"("jobId":"joins")"));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/joins/steps").body,
                HasSubstr(R"("completed": 2)"));
}

// A running broker has prepared its calls, and fails if their result type changes.
TEST_F(UpgradeFromSchema7, EveryFunctionThatItsBrokerCallsKeepsItsArgumentsAndResult) {
    const std::string functions =
        "select proname, pg_get_function_result(oid) as result, pronargs - pronargdefaults as "
        "required, proargtypes::text || ' ' as types, (select array_agg(a) from "
        "unnest(proargnames, proargmodes) u (a, mode) where mode is null or mode = 'i') as names "
        "from pg_proc where pronamespace = 'queen'::regnamespace";
    sql.script("create table released as " + functions);
    sql.query(
        "delete from released where proname <> all (regexp_split_to_array($1, '[[:space:]]+'))",
        {text_of("release_7_calls.txt")});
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
TEST_F(UpgradeFromSchema7, ItsBrokersGetTheSameResultsAfterEveryStatement) {
    const auto old_broker = [&] {
        SqlSession session(server().conninfo(database));
        session.script(text_of("release_7_statements.sql"));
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
