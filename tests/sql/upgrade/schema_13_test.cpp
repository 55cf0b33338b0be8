// A schema 13 database with a woken workflow and an alert, and brokers of that schema during the
// upgrade.
#include "sql/upgrade/served_dump.hpp"
#include "support/sql_files.hpp"

#include <gmock/gmock.h>

namespace queen::test {
namespace {

using testing::AllOf;
using testing::ContainsRegex;
using testing::ElementsAre;
using testing::HasSubstr;

class UpgradeFromSchema13 : public ServedDump {
protected:
    UpgradeFromSchema13() : ServedDump("release_13.sql") {}

    /// Pops a job of `polls`, and reaches the waits of its race again.
    static std::string resume_poll(Api& api) {
        const auto job = api.pop("polls", "batch=1&wait=true&timeout=30000").messages.at(0);
        return api.http
            .post("/api/v1/steps",
                  R"({"items":[{"partitionId":")" + job.partition_id + R"(","leaseId":")" +
                      job.lease_id + R"(","offset":)" + std::to_string(job.offset) +
                      R"(,"op":"await","waits":[{"name":"vote","topics":["vote"]},)"
                      R"({"name":"deadline","sleep":true}]}]})")
            .body;
    }
};

TEST_F(UpgradeFromSchema13, TheMessageThatHasWokenAJobBeatsALaterDeadline) {
    sql.script("update queen.job_steps set deadline = now() where name = 'deadline' and run_id = "
               "(select run_id from queen.jobs where job_id = 'woken')");
    Api api = start();
    EXPECT_EQ(schema(sql), fresh_schema());
    EXPECT_THAT(
        resume_poll(api),
        ContainsRegex(R"("steps":\[\{"name":"vote".*"yes".*"pending":\[\{"name":"deadline")"));
    EXPECT_THAT(steps_of(api, "polls/woken"), HasSubstr("vote on woken"));
}

TEST_F(UpgradeFromSchema13, AMessageResumesASuspendedRace) {
    Api api = start();
    resume_poll(api); // `woken`
    api.http.post("/api/v1/jobs/polls/waiting/messages/vote", R"({"value":"no"})");
    EXPECT_THAT(resume_poll(api), ContainsRegex(R"("steps":\[\{"name":"vote".*"no")"));
    EXPECT_THAT(steps_of(api, "polls/waiting"), HasSubstr("vote on waiting"));
}

TEST_F(UpgradeFromSchema13, AQueueKeepsItsAlert) {
    Api api = start();
    EXPECT_THAT(api.http.get("/api/v1/resources/queues/alerted/options").body,
                ContainsRegex(R"("alertAfterSeconds": ?60)"));
}

TEST_F(UpgradeFromSchema13, GroupsKeepTheirLeasesDeadLettersAndDelayedMessages) {
    age("2 hours");
    Api api = start();
    EXPECT_THAT(api.pop("orders", "consumerGroup=audit&wait=true&timeout=30000").ids(),
                ElementsAre("later"));
    EXPECT_THAT(pop(api, "orders", "billing"), ElementsAre("o2", "o3", "later"));
    EXPECT_THAT(api.http.get("/api/v1/dlq?queue=orders").body,
                AllOf(HasSubstr("o1"), HasSubstr("billing")));
}

TEST_F(UpgradeFromSchema13, AnEncryptedQueueAndItsRedriveQueueMayHoldCiphertext) {
    sql.script(R"sql(
        select queen.configure_queue_v1('vault', '{"encryptionEnabled": true, "redriveQueue": "vault-dead"}'),
               queen.configure_queue_v1('vault-dead', '{}'), queen.configure_queue_v1('vault-not', '{}'))sql");
    install_schema(sql);
    EXPECT_EQ(sql.one("select string_agg(name, ' ' order by name) from queen.queues "
                      "where has_ciphertext and name like 'vault%'"),
              "vault vault-dead");
}

TEST_F(UpgradeFromSchema13, AnOperatorsUnsetTtlStaysTheOperators) {
    sql.script(R"sql(
        select queen.declare_queue_v1(tenant_id, 'kept', '{}', '{}') from queen.queues where name = 'orders';
        update queen.queue_declarations set overrides = '{"ttl": null}' where name = 'kept')sql");
    install_schema(sql);
    EXPECT_EQ(
        sql.one("select queen.queue_options_v1(tenant_id, name) #>> '{optionSources,ttl,source}' "
                "from queen.queues where name = 'kept'"),
        "operator");
}

TEST_F(UpgradeFromSchema13, ItsBrokersStillGetTheValueOfAKeyWhoseConditionFails) {
    install_schema(sql);
    sql.script(R"sql(
        create function pg_temp.conflict(tenant uuid) returns jsonb language plpgsql as $$
        declare detail text;
        begin
            perform queen.kv_apply_v1(tenant, '[{"op":"put","ns":"n","key":"k","value":"7","ttl":60,
                                                 "expect":0,"required":true}]') from generate_series(1, 2);
        exception when sqlstate 'QKV00' then
            get stacked diagnostics detail = pg_exception_detail;
            return detail;
        end $$)sql");
    EXPECT_EQ(sql.one("select pg_temp.conflict(gen_random_uuid()) - 'version'"),
              R"({"index": 0, "value": "37", "reason": "exists"})");
}

// A running broker sends and reads these by position.
TEST_F(UpgradeFromSchema13, NoRowTypeChanges) {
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
TEST_F(UpgradeFromSchema13, EveryFunctionThatItsBrokerCallsKeepsItsArgumentsAndResult) {
    const std::string functions =
        "select proname, pg_get_function_result(oid) as result, pronargs - pronargdefaults as "
        "required, proargtypes::text || ' ' as types, (select array_agg(a) from "
        "unnest(proargnames, proargmodes) u (a, mode) where mode is null or mode = 'i') as names "
        "from pg_proc where pronamespace = 'queen'::regnamespace";
    sql.script("create table released as " + functions);
    sql.query(
        "delete from released where proname <> all (regexp_split_to_array($1, '[[:space:]]+'))",
        {text_of("release_13_calls.txt")});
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
TEST_F(UpgradeFromSchema13, ItsBrokersGetTheSameResultsAfterEveryStatement) {
    const auto old_broker = [&] {
        SqlSession session(server().conninfo(database));
        session.script(text_of("release_13_statements.sql"));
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
                                HasSubstr("given_up owners owner\nno_group\nmoved 1\n"),
                                HasSubstr("waiting missing\nstopped\ncurrent missing\n")));
    EXPECT_THAT(expected, AllOf(HasSubstr("suspended\n0:greet 0:greet:[7] open\n"),
                                HasSubstr("open m1 f f\nopen m3 f f\nopen m4 f f\nopen m5 t f\n"),
                                HasSubstr("ordered m2 f f\nordered m3 t t\n")));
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
