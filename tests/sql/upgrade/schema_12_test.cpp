// A schema 12 database with output, logs, entities and continuations.
#include "sql/upgrade/served_dump.hpp"

#include <gmock/gmock.h>

namespace queen::test {
namespace {

using testing::AllOf;
using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

class UpgradeFromSchema12 : public ServedDump {
protected:
    UpgradeFromSchema12() : ServedDump("release_12.sql") {}

    /// Sends a message with a start call, and returns `stored` or `known`, and then ` started` if
    /// it has started a job.
    static std::string tell(Api& api, const std::string& job, const std::string& topic,
                            const std::string& id) {
        const auto response = api.http.post(
            "/api/v1/jobs/" + job + "/start/" + topic,
            R"({"id":")" + id + R"(","value":"honey","start":{"payload":"a new cart"}})");
        EXPECT_EQ(response.status, 200) << response.body;
        const auto has = [&](const std::string& name) {
            return response.body.find('"' + name + "\":true") != std::string::npos;
        };
        return std::string(has("stored") ? "stored" : "known") + (has("started") ? " started" : "");
    }

    static std::string output_of(Api& api, const std::string& job) {
        return api.http.get("/api/v1/jobs/" + job + "/output").body;
    }

    static std::string log_of(Api& api, const std::string& job) {
        return api.http.get("/api/v1/jobs/" + job + "/log").body;
    }

    /// Pops a job, and posts one item with its lease and these members.
    static std::string write_next(Api& api, const std::string& queue, const std::string& route,
                                  const std::string& members) {
        const auto job = api.pop(queue, "batch=1&wait=true&timeout=30000").messages.at(0);
        const std::string item = R"({"partitionId":")" + job.partition_id + R"(","leaseId":")" +
                                 job.lease_id + R"(","offset":)" + std::to_string(job.offset);
        return api.http.post("/api/v1/" + route, R"({"items":[)" + item + "," + members + "}]}")
            .body;
    }
};

TEST_F(UpgradeFromSchema12, TheOutputAndTheLogOfEachAttemptStay) {
    Api api = start();
    EXPECT_EQ(schema(sql), fresh_schema());
    EXPECT_THAT(output_of(api, "answers/answered"),
                AllOf(ContainsRegex(R"("start".*"wrong".*"start".*"forty".*"two")"),
                      HasSubstr(R"("ended":true)")));
    EXPECT_THAT(log_of(api, "answers/answered"),
                ContainsRegex("asked the secret.*attemptEnded.*asked the secret"));
}

TEST_F(UpgradeFromSchema12, ANewLeaseDiscardsOnlyTheValuesOfUnsavedSteps) {
    age("2 hours");
    Api api = start();
    EXPECT_THAT(write_next(api, "drafts", "output", R"("seq":1,"step":"body","values":["again"])"),
                HasSubstr(R"("unstored":[])"));
    EXPECT_THAT(output_of(api, "drafts/half-written"),
                AllOf(ContainsRegex(R"("three parts".*"first part".*"start".*"again")"),
                      Not(ContainsRegex(R"("first part".*"outline")"))));
    EXPECT_THAT(log_of(api, "drafts/half-written"), HasSubstr("the body is slow"));
}

TEST_F(UpgradeFromSchema12, AnEntityKnowsTheMessageIdsOfAllItsRuns) {
    Api api = start();
    for (const char* id : {"m1", "m2", "m3", "m4"}) {
        EXPECT_EQ(tell(api, "carts/open", "add", id), "known") << id;
    }
    EXPECT_EQ(tell(api, "carts/open", "add", "m5"), "stored");
    EXPECT_THAT(next_job(api, "carts"), AllOf(HasSubstr(R"("jobId":"open")"), HasSubstr("milk")));
    EXPECT_THAT(steps_of(api, "carts/open"),
                AllOf(HasSubstr("jam"), HasSubstr("honey"), HasSubstr("ten off")));
    EXPECT_THAT(output_of(api, "carts/open"), ContainsRegex(R"("tea".*"milk".*"jam")"));
}

TEST_F(UpgradeFromSchema12, AnEntityKnowsTheMessageIdsAndTheOutputOfItsEarlierJob) {
    Api api = start();
    for (const char* id : {"c1", "c2", "c3"}) {
        EXPECT_EQ(tell(api, "chats/room", "say", id), "known") << id;
    }
    EXPECT_THAT(status_of(api, "chats/room"), HasSubstr(R"("run": 3,)"));
    EXPECT_THAT(output_of(api, "chats/room"), ContainsRegex("re: hello.*re: back again"));
    EXPECT_THAT(log_of(api, "chats/room"), ContainsRegex("heard hello.*heard back again"));
    EXPECT_EQ(tell(api, "chats/room", "say", "c4"), "stored");
    EXPECT_THAT(next_job(api, "chats"), HasSubstr("back again"));
}

TEST_F(UpgradeFromSchema12, ACompletedEntityPassesItsMessageIdsAndOutputOn) {
    Api api = start();
    EXPECT_EQ(tell(api, "carts/ordered", "add", "m2"), "known");
    EXPECT_EQ(tell(api, "carts/ordered", "add", "m3"), "stored started");
    EXPECT_THAT(next_job(api, "carts"), HasSubstr("a new cart"));
    EXPECT_EQ(tell(api, "carts/ordered", "add", "m1"), "known");
    EXPECT_THAT(output_of(api, "carts/ordered"), HasSubstr(R"("tea")"));
}

TEST_F(UpgradeFromSchema12, DeadAndCancelledEntitiesKeepTheirUnreadMessages) {
    Api api = start();
    EXPECT_EQ(tell(api, "carts/dead", "add", "m3"), "stored");
    EXPECT_EQ(api.http.post("/api/v1/jobs/carts/dead/retry", "{}").status, 200);
    EXPECT_THAT(next_job(api, "carts"), HasSubstr(R"("jobId":"dead")"));
    EXPECT_THAT(steps_of(api, "carts/dead"), ContainsRegex("bread.*honey"));

    EXPECT_EQ(tell(api, "carts/cancelled", "add", "m2"), "stored started");
    EXPECT_THAT(next_job(api, "carts"), HasSubstr(R"("jobId":"cancelled")"));
    EXPECT_THAT(steps_of(api, "carts/cancelled"), ContainsRegex("five off.*honey"));
}

TEST_F(UpgradeFromSchema12, AHalfDoneEntityKeepsTheMessageThatItHasTaken) {
    age("2 hours");
    Api api = start();
    EXPECT_THAT(steps_of(api, "tills/half-done"), AllOf(HasSubstr("safe"), HasSubstr("jam")));
    EXPECT_THAT(write_next(api, "tills", "steps", R"("op":"continue","value":"third run")"),
                HasSubstr("suspended"));
    EXPECT_THAT(next_job(api, "tills"), HasSubstr("third run"));
    EXPECT_THAT(steps_of(api, "tills/half-done"), AllOf(Not(HasSubstr("safe")), HasSubstr("jam")));
    for (const char* id : {"m1", "m2", "m3", "m4"}) {
        EXPECT_EQ(tell(api, "tills/half-done", "add", id), "known") << id;
    }
}

TEST_F(UpgradeFromSchema12, TheStoredStartCallFollowsAJobThatLeavesAMessageUnread) {
    Api api = start();
    EXPECT_EQ(api.ack(leased_message("select transaction_id, partition_id, lease from queen.jobs "
                                     "join queen.log_runs using (partition_id) "
                                     "where job_id = 'half-done' and lease is not null")),
              "true");
    EXPECT_THAT(next_job(api, "tills"),
                AllOf(HasSubstr(R"("jobId":"half-done")"), HasSubstr(R"("items":[])")));
    EXPECT_THAT(steps_of(api, "tills/half-done"), HasSubstr("jam"));
}

TEST_F(UpgradeFromSchema12, AContinuedJobResumesWithItsLatestArgumentsAndSteps) {
    Api api = start();
    api.http.post("/api/v1/jobs/counters/third-run/messages/go", R"({"value": 1})");
    EXPECT_THAT(next_job(api, "counters"), HasSubstr(R"("n":2)"));
    EXPECT_THAT(steps_of(api, "counters/third-run"),
                AllOf(HasSubstr("tick 2"), Not(HasSubstr("tick 1"))));
}

TEST_F(UpgradeFromSchema12, AContinuationBeginsWhenTheLeaseOfItsOwnedChildEnds) {
    age("2 hours");
    Api api = start();
    EXPECT_THAT(next_job(api, "rounds"), HasSubstr("round 2"));
}

TEST_F(UpgradeFromSchema12, AJobThatWasCancelledWhileDeadStaysDead) {
    Api api = start();
    EXPECT_THAT(api.http.post("/api/v1/dlq/replay", R"({"queue":"subscriptions"})").body,
                HasSubstr(R"("replayed":0,)"));
    EXPECT_EQ(api.http.post("/api/v1/jobs/subscriptions/cancelled/retry", "{}").status, 200);
    EXPECT_THAT(next_job(api, "subscriptions"), HasSubstr("customer 17"));
}

} // namespace
} // namespace queen::test
