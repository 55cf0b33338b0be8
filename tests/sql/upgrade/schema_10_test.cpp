// A schema 10 database with run-time schedules, races, once-only ids and stopped children, and
// brokers of that schema during the upgrade.
#include "sql/upgrade/served_dump.hpp"
#include "support/sql_files.hpp"

#include <gmock/gmock.h>

namespace queen::test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;

class UpgradeFromSchema10 : public ServedDump {
protected:
    UpgradeFromSchema10() : ServedDump("release_10.sql") {}

    /// `job` is a queue and a job id, with a slash between them.
    static std::string status_of(Api& api, const std::string& job) {
        return api.http.get("/api/v1/jobs/" + job).body;
    }

    static std::string steps_of(Api& api, const std::string& job) {
        return api.http.get("/api/v1/jobs/" + job + "/steps?version=2&sagas=true").body;
    }
};

TEST_F(UpgradeFromSchema10, VersionsAndAnOperatorsLimitStay) {
    Api api = start();
    EXPECT_EQ(schema(sql), fresh_schema());
    EXPECT_EQ(sql.query("select count(*) from queen.declared_versions where queue = 'deployed' "
                        "group by kind")
                  .column(0),
              "3 3");
    EXPECT_THAT(api.http.get("/api/v1/resources/queues/deployed/options").body,
                HasSubstr(R"("maxRunning": 1,)"));
    EXPECT_THAT(api.http.get("/api/v1/timers/deployed").body, HasSubstr("20 0 1 1 *"));
    EXPECT_THAT(next_job(api, "deployed"), HasSubstr("card 4711"));
}

TEST_F(UpgradeFromSchema10, SchedulesFromBeforeAndAfterEncryptionFire) {
    Api api = start();
    EXPECT_THAT(api.http.get("/api/v1/timers/digests/task:digest:plain").body,
                AllOf(HasSubstr("0 9 1 1 *"), HasSubstr("Europe/Rome")));
    api.http.post("/api/v1/schedules/digests/run/task:digest:plain", "{}");
    EXPECT_THAT(next_job(api, "digests"), HasSubstr("set before encryption"));
    api.http.post("/api/v1/schedules/digests/run/task:digest:sealed", "{}");
    EXPECT_THAT(next_job(api, "digests"), HasSubstr("set after encryption"));
}

TEST_F(UpgradeFromSchema10, RacesKeepTheirWinnersAndResume) {
    Api api = start();
    EXPECT_THAT(status_of(api, "votes/counted"), HasSubstr("in favour"));
    EXPECT_THAT(steps_of(api, "votes/counted"), HasSubstr(R"("value":"voted")"));
    EXPECT_THAT(steps_of(api, "races/decided"),
                AllOf(HasSubstr(R"("value":"withdrawn")"), HasSubstr("changed my mind")));
    api.http.post("/api/v1/jobs/races/decided/signals/go", R"({"value": 1})");
    EXPECT_THAT(next_job(api, "races"), HasSubstr(R"("jobId":"decided")"));

    EXPECT_THAT(status_of(api, "quotes/open-quote"),
                AllOf(HasSubstr(R"("state": "waiting")"), HasSubstr(R"("jobId": "undecided")")));
    api.http.post("/api/v1/jobs/races/undecided/signals/withdraw", R"({"value": 1})");
    EXPECT_THAT(next_job(api, "races"), HasSubstr(R"("jobId":"undecided")"));
}

TEST_F(UpgradeFromSchema10, OnceOnlyIdsStayTaken) {
    const std::string again = R"({"items":[
        {"queue":"once","jobId":"sent","transactionId":"$once:1","payload":1},
        {"queue":"once","jobId":"unsent","transactionId":"$once:2","payload":2},
        {"queue":"once","jobId":"new","transactionId":"$once:3","payload":3}]})";
    Api api = start();
    EXPECT_THAT(next_job(api, "once"), HasSubstr(R"("jobId":"unsent")"));
    EXPECT_THAT(column(api.http.post("/api/v1/push", again), "status"),
                ElementsAre("duplicate", "duplicate", "queued"));
    EXPECT_THAT(status_of(api, "once/sent"), HasSubstr("invoice 1"));
}

TEST_F(UpgradeFromSchema10, ACompensatedJobAndItsChildStayStopped) {
    Api api = start();
    EXPECT_THAT(status_of(api, "sagas/refunded"), HasSubstr(R"("compensation": "compensated")"));
    EXPECT_EQ(api.http.post("/api/v1/jobs/sagas/refunded/retry", "{}").status, 409);
    EXPECT_THAT(status_of(api, "sagas/stopped"), HasSubstr(R"("state": "cancelled")"));
    EXPECT_THAT(steps_of(api, "sagas/stopped"), HasSubstr("parcel 17"));
}

TEST_F(UpgradeFromSchema10, ParentsKeepTheErrorsOfTheirDeadChildren) {
    Api api = start();
    EXPECT_THAT(status_of(api, "flows/paid-otherwise"),
                AllOf(HasSubstr(R"("state": "completed")"), HasSubstr("paid from the wallet")));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/paid-otherwise/children?name=charge").body,
                AllOf(HasSubstr(R"("jobId":"declined")"), HasSubstr("card 4711 was declined")));
    EXPECT_THAT(status_of(api, "flows/died-of-child"),
                AllOf(HasSubstr(R"("state": "dead")"), HasSubstr("card 4711 was declined")));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/died-of-child/children?name=charge").body,
                AllOf(HasSubstr(R"("jobId":"also-declined")"), HasSubstr("CardDeclined")));
}

TEST_F(UpgradeFromSchema10, AParentResumesWhenItsInvokedChildCompletes) {
    Api api = start();
    EXPECT_THAT(api.http.get("/api/v1/pop/queue/charges?autoAck=true&wait=true&timeout=30000").body,
                HasSubstr(R"("jobId":"unpaid")"));
    EXPECT_THAT(next_job(api, "flows"), HasSubstr(R"("jobId":"awaits-child")"));
    EXPECT_THAT(steps_of(api, "flows/awaits-child"),
                AllOf(HasSubstr("reservation 17"), HasSubstr(R"("completed": 1)")));
}

// A running broker sends and reads these by position.
TEST_F(UpgradeFromSchema10, NoRowTypeChanges) {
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
TEST_F(UpgradeFromSchema10, EveryFunctionThatItsBrokerCallsKeepsItsArgumentsAndResult) {
    const std::string functions =
        "select proname, pg_get_function_result(oid) as result, pronargs - pronargdefaults as "
        "required, proargtypes::text || ' ' as types, (select array_agg(a) from "
        "unnest(proargnames, proargmodes) u (a, mode) where mode is null or mode = 'i') as names "
        "from pg_proc where pronamespace = 'queen'::regnamespace";
    sql.script("create table released as " + functions);
    sql.query(
        "delete from released where proname <> all (regexp_split_to_array($1, '[[:space:]]+'))",
        {text_of("release_10_calls.txt")});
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
TEST_F(UpgradeFromSchema10, ItsBrokersGetTheSameResultsAfterEveryStatement) {
    const auto old_broker = [&] {
        SqlSession session(server().conninfo(database));
        session.script(text_of("release_10_statements.sql"));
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
    EXPECT_THAT(expected, AllOf(HasSubstr(" new\n"), HasSubstr("child completed\nduplicate\n"),
                                HasSubstr("waiting missing\nstopped\ncurrent missing\n")));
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
