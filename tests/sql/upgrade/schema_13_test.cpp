// A schema 13 database with a woken workflow and an alert.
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

} // namespace
} // namespace queen::test
