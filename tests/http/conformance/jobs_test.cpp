// Priorities, tracked jobs, maxInFlight and waiting retries.
#include "harness/sql_session.hpp"
#include "http/conformance/conformance.hpp"

namespace queen::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::SizeIs;

class JobsContract : public ConformanceTest {
protected:
    void configure(const std::string& options = {}) {
        const auto response =
            post("/api/v1/configure",
                 R"({"queue":")" + queue() + R"(","options":{"ordering":"none")" + options + "}}");
        ASSERT_EQ(response.status(), 200) << response.body();
    }
    std::string item(const std::string& fields) const {
        return R"({"queue":")" + queue() + R"(","payload":1,)" + fields + "}";
    }
    std::string push_body(const std::vector<std::string>& items) const {
        std::string body;
        for (const std::string& fields : items) {
            body += (body.empty() ? "" : ",") + item(fields);
        }
        return R"({"items":[)" + body + "]}";
    }
    /// @return the statuses
    std::vector<std::string> submit(const std::vector<std::string>& items) {
        return post("/api/v1/push", push_body(items)).column("", "status");
    }
    std::string job(const std::string& id) const { return "/api/v1/jobs/" + queue() + "/" + id; }
    std::string state(const std::string& id) { return get(job(id)).at("state"); }
    void await_state(const std::string& id, const std::string& wanted) {
        await(job(id), [&](const Answer& response) { return response.at("state") == wanted; });
    }
    Delivery take_one() { return take(queue(), "batch=1").at(0); }
    std::string retrying() const { return "/api/v1/resources/queues/" + queue() + "/retrying"; }
    static std::string warnings(const Answer& response) {
        std::string all;
        for (const auto& [name, value] : response.response().headers) {
            all += value;
        }
        return all;
    }
};

/// Adds a broker that fires timers, which the others do not.
class ScheduledJobsContract : public JobsContract {
    TempDirectory directory_;
    BrokerProcess firing_{{.config = "database: {url: \"" + database_url() + "\"}",
                           .data_directory = directory_.path()}};
};

TEST_F(JobsContract, HigherPrioritiesComeFirstRetriesIncluded) {
    configure();
    submit({R"("transactionId":"low")", R"("transactionId":"mid","priority":2)",
            R"("transactionId":"top","priority":99)",
            R"("transactionId":"negative","priority":-1)"});
    const Delivery top = take_one();
    EXPECT_EQ(top.transaction_id, "top");
    ack(top, "retry");
    const auto rest =
        await(pop_path(queue(), "batch=10"), [](const Answer& a) { return a.status() == 200; });
    EXPECT_THAT(rest.column("messages", "transactionId"),
                ElementsAre("top", "mid", "low", "negative"));
    EXPECT_THAT(rest.column("messages", "priority"), ElementsAre("5", "2", "missing", "missing"));
    for (const Delivery& message : deliveries(rest)) {
        EXPECT_EQ(ack(message).at("0.success"), "true");
    }
    EXPECT_EQ(get(pop_path(queue())).status(), 204);
}

TEST_F(JobsContract, AnUrgentMessageOvertakesTheBacklogsOfOtherPartitions) {
    configure();
    std::vector<std::string> backlog;
    backlog.reserve(1000);
    for (int i = 0; i < 1000; ++i) {
        backlog.push_back(R"("partition":"p)" + std::to_string(i % 50) + '"');
    }
    call_at(0, "POST", "/api/v1/push", push_body(backlog));
    // The first pop finds a cold source. The priorities rise, because a reseed or a peer poll can
    // report one that has just been taken, and that report would be ahead of an equal priority.
    int level = 0;
    for (const std::string partition : {"p7", "p7", "p31", "new"}) {
        const std::string priority = std::to_string(++level);
        std::string urgent = R"("priority":)" + priority;
        urgent.append(R"(,"partition":")").append(partition).append("\"");
        call_at(0, "POST", "/api/v1/push", push_body({urgent}));
        EXPECT_EQ(call_at(0, "GET", pop_path(queue(), "batch=1")).at("messages.0.priority"),
                  priority)
            << partition;
        EXPECT_EQ(call_at(0, "GET", pop_path(queue(), "batch=1")).at("messages.0.priority"),
                  "missing");
    }
}

TEST_F(JobsContract, AJobShowsItsProgressErrorsAndResult) {
    configure();
    EXPECT_EQ(get(job("a%2Fb")).status(), 404);
    EXPECT_THAT(submit({R"("jobId":"a/b","transactionId":"first")", R"("jobId":"a/b")"}),
                ElementsAre("queued", "duplicate"));
    EXPECT_EQ(state("a%2Fb"), "waiting");
    ack(take(queue(), "consumerGroup=audit&subscriptionMode=all").at(0));
    EXPECT_EQ(state("a%2Fb"), "waiting") << "only queue mode counts";

    ack(take_one(), "failed", R"("error":"no route","delayMs":600000)");
    const auto failed = get(job("a%2Fb"));
    EXPECT_EQ(failed.at("state"), "retrying");
    EXPECT_THAT(failed.column("errors", "error"), ElementsAre("no route"));
    EXPECT_THAT(get(retrying()).column("messages", "jobId"), ElementsAre("a/b"));
    EXPECT_EQ(post(job("a%2Fb") + "/retry", "").status(), 200);

    const Delivery again = take_one();
    EXPECT_EQ(state("a%2Fb"), "running");
    EXPECT_EQ(post(job("a%2Fb") + "/retry", "").status(), 409);
    auto waiter = connection(brokers() - 1);
    waiter.start("GET", job("a%2Fb") + "?wait=true&timeout=60000");
    EXPECT_EQ(ack(again, "completed", R"("result":")" + std::string(65'536, 'x') + '"').status(),
              400);
    ack(again, "completed", R"("result":{"pages":3})");
    const Answer done("wait", waiter.read());
    EXPECT_EQ(done.at("state"), "completed");
    EXPECT_EQ(done.at("attempts"), "2");
    EXPECT_EQ(done.at("result.pages"), "3");

    EXPECT_THAT(submit({R"("jobId":"a/b","transactionId":"first")"}), ElementsAre("duplicate"));
    EXPECT_THAT(submit({R"("jobId":"a/b")"}), ElementsAre("queued"));
    EXPECT_EQ(get(job("a%2Fb")).at("result"), "missing");
}

TEST_F(JobsContract, ACancelledJobNeverStartsAndARunningOneLearnsOfIt) {
    configure();
    submit({R"("jobId":"a")", R"("jobId":"b","transactionId":"tb")", R"("jobId":"c")"});
    EXPECT_EQ(call("DELETE", job("a")).at("state"), "cancelled");
    const auto batch = take(queue(), "batch=10");
    ASSERT_THAT(batch, SizeIs(2));
    EXPECT_EQ(batch[0].transaction_id, "tb");
    call("DELETE", job("b"));
    call("DELETE", job("c"));
    EXPECT_THAT(
        post("/api/v1/lease/" + batch[0].lease_id + "/extend", "{}").column("cancelled", "offset"),
        ElementsAre("1", "2"));
    ack(batch[0]);
    ack(batch[1], "failed");
    EXPECT_EQ(state("b"), "completed");
    EXPECT_EQ(state("c"), "cancelled");
    submit({R"("transactionId":"after")"});
    EXPECT_EQ(take_one().transaction_id, "after");
    EXPECT_EQ(get(pop_path(queue())).status(), 204);
}

TEST_F(JobsContract, ADeadJobRunsAgainUnderItsIdAndPriority) {
    configure();
    submit({R"("jobId":"a","priority":4)"});
    ack(take_one(), "dlq", R"("error":"broken")");
    EXPECT_EQ(state("a"), "dead");
    EXPECT_EQ(post(job("a") + "/retry", "").at("state"), "waiting");
    const auto again = await(pop_path(queue()), [](const Answer& a) { return a.status() == 200; });
    EXPECT_EQ(again.at("messages.0.jobId"), "a");
    EXPECT_EQ(again.at("messages.0.priority"), "4");
    ack(deliveries(again).at(0));
    EXPECT_EQ(get(job("a")).at("lastError"), "broken");
    EXPECT_EQ(state("a"), "completed");
}

TEST_F(JobsContract, ARedrivenJobIsDeadAndItsMessageKeepsTheLastError) {
    configure(R"(,"maxDeliveries":1,"redriveQueue":")" + queue("dead") + '"');
    submit({R"("jobId":"a")"});
    ack(take_one(), "failed", R"("error":"disk full")");
    await(pop_path(queue()), [&](const Answer&) { return state("a") == "dead"; });
    const auto moved =
        await(pop_path(queue("dead")), [](const Answer& a) { return a.status() == 200; });
    EXPECT_EQ(moved.at("messages.0.headers.queen..redrive.lastError"), "disk full");
    EXPECT_EQ(post(job("a") + "/retry", "").status(), 409);
}

TEST_F(ScheduledJobsContract, AScheduledJobCanBeCancelledOrRunNow) {
    configure();
    const std::string later = R"("delayMs":3600000,"jobId":"a","priority":3,"transactionId":"t")";
    EXPECT_THAT(submit({later, R"("delayMs":3600000,"jobId":"b")"}),
                ElementsAre("queued", "queued"));
    EXPECT_EQ(state("a"), "scheduled");
    EXPECT_THAT(submit({R"("jobId":"a")"}), ElementsAre("duplicate"));
    EXPECT_EQ(call("DELETE", job("b")).at("state"), "cancelled");
    EXPECT_EQ(get("/api/v1/timers/" + queue()).size("rows"), 1U);

    const std::string created = get(job("a")).at("createdAt");
    post(job("a") + "/retry", "");
    const auto popped = await(pop_path(queue()), [](const Answer& a) { return a.status() == 200; });
    EXPECT_EQ(popped.at("messages.0.priority"), "3");
    ack(deliveries(popped).at(0));
    EXPECT_EQ(state("a"), "completed");
    EXPECT_EQ(get(job("a")).at("createdAt"), created);
    EXPECT_THAT(submit({later}), ElementsAre("duplicate")) << "a resend does not run it again";
}

TEST_F(ScheduledJobsContract, ARecurringTimerSkipsOccurrencesWhileItsJobIsUnfinished) {
    configure();
    post(
        "/api/v1/timers",
        R"([{"op":"schedule","timerKey":"k","txn":"t","everyMs":1000,"delayMs":0,"jobId":"a","payload":"MQ==","queue":")" +
            queue() + R"("}])");
    const Delivery first = take_one();
    const std::string timer = "/api/v1/timers/" + queue() + "/k";
    const std::string next = get(timer).at("deliverAt");
    await(timer, [&](const Answer& response) { return response.at("deliverAt") != next; });
    EXPECT_EQ(get(pop_path(queue())).status(), 204);
    ack(first);
    EXPECT_EQ(take_one().offset, "1");
    call("DELETE", timer);
}

TEST_F(JobsContract, AnUnfinishedJobDoesNotRollATransactionBack) {
    configure();
    submit({R"("jobId":"a")"});
    const auto response = post(
        "/api/v1/transaction",
        R"({"operations":[{"type":"push","items":[)" + item(R"("jobId":"a","partition":"alone")") +
            "," + item(R"("jobId":"b","delayMs":3600000)") + "," + item(R"("jobId":"a")") + "," +
            item(R"("jobId":"c","priority":2)") + "]}]}");
    EXPECT_THAT(response.column("results", "duplicate"),
                ElementsAre("true", "missing", "true", "missing"));
    EXPECT_EQ(state("b"), "scheduled");
    EXPECT_EQ(get(job("c")).at("priority"), "2");
    EXPECT_THAT(take(queue(), "batch=10"), SizeIs(2));
}

TEST_F(JobsContract, EnqueuedItemsTakeJobFieldsAndDelays) {
    configure();
    SqlSession sql(database_url());
    const auto enqueue = [&](const std::string& items) {
        sql.query("select queen.enqueue_batch($1)", {"[" + items + "]"});
    };
    enqueue(item(R"("jobId":"a","priority":7)") + "," + item(R"("jobId":"a")") + "," +
            item(R"("jobId":"b","delayMs":3600000)") + "," +
            item(R"("jobId":"c","deliverAt":"2099-01-01T01:00:00+01:00")"));
    await_state("a", "waiting");
    await_state("b", "scheduled");
    await_state("c", "scheduled");
    EXPECT_EQ(get(job("c")).at("runAt"), "2099-01-01T00:00:00.000Z");
    EXPECT_EQ(get(job("a")).at("priority"), "5");
    EXPECT_THAT(take(queue(), "batch=10"), SizeIs(1));
    for (const char* wrong : {R"("priority":"high")", R"("jobId":"")", R"("delayMs":-1)",
                              R"("deliverAt":"2099-01-01")"}) {
        EXPECT_THROW(enqueue(item(wrong)), SqlError) << wrong;
    }
}

TEST_F(JobsContract, UnusableFieldsAreWarningsUnlessAJobCouldRunTwice) {
    push(queue(), "p", {"1"});
    EXPECT_EQ(post("/api/v1/push", push_body({R"("jobId":"a")"})).status(), 400);
    const auto plain =
        post("/api/v1/push", push_body({R"("priority":1,"jobId":"a","transactionId":"a")"}));
    EXPECT_EQ(plain.at("0.status"), "queued");
    EXPECT_THAT(warnings(plain), HasSubstr("does not have ordering none"));
    EXPECT_THAT(warnings(plain), HasSubstr("jobId is ignored"));
    EXPECT_EQ(get(job("a")).status(), 404);
    configure();
    const auto invalid = post("/api/v1/push", push_body({R"("priority":{"a":1})"}));
    EXPECT_EQ(invalid.at("0.status"), "queued");
    EXPECT_THAT(warnings(invalid), HasSubstr("priority is ignored because it is not"));
    EXPECT_EQ(post("/api/v1/push", push_body({R"("jobId":7)"})).status(), 400);
}

TEST_F(JobsContract, ATransactionWithADelayWarnsOfAnIgnoredPriority) {
    push(queue(), "p", {"1"});
    const auto response =
        post("/api/v1/transaction", R"({"operations":[{"type":"push","items":[)" +
                                        item(R"("priority":1,"delayMs":3600000)") + "]}]}");
    EXPECT_EQ(response.at("success"), "true");
    EXPECT_THAT(warnings(response), HasSubstr("does not have ordering none"));
}

TEST_F(JobsContract, MaxInFlightHoldsAcrossBrokersAndLeavesOtherPartitionsAlone) {
    configure(R"(,"maxInFlight":2)");
    push(queue(), "busy", {"1", "2", "3", "4", "5"});
    std::vector<Delivery> running = take(queue(), "batch=10");
    ASSERT_THAT(running, SizeIs(2));
    push(queue(), "other", {"1"});
    EXPECT_EQ(take_one().partition, "other");
    for (int i = 0; i < 3; ++i) {
        for (std::size_t broker = 0; broker < brokers(); ++broker) {
            EXPECT_EQ(call_at(broker, "GET", pop_path(queue())).status(), 204);
        }
        auto waiter = connection(brokers() - 1);
        waiter.start("GET", pop_path(queue(), "batch=10&wait=true&timeout=30000"));
        ack(running.back(), "failed",
            R"("delayMs":600000)"); // a message in back-off does not count
        const auto next = deliveries(Answer("pop", waiter.read()));
        ASSERT_THAT(next, SizeIs(1));
        running.back() = next[0];
    }
}

TEST_F(JobsContract, AnOperatorSeesWhyMessagesRetryAndRunsThemNow) {
    for (const std::string options :
         {"{}", R"({"ackMode":"individual"})", R"({"ordering":"none"})"}) {
        SCOPED_TRACE(options);
        post("/api/v1/configure", R"({"queue":")" + queue() + R"(","options":)" + options + "}");
        submit({R"("partition":"p")"});
        ack(take_one(), "failed", R"("error":"timeout","delayMs":600000)");
        EXPECT_THAT(get(retrying()).column("messages", "lastError"), ElementsAre("timeout"));
        EXPECT_EQ(post(retrying() + "/run", "").at("messages"), "1");
        ack(take_one());
        EXPECT_EQ(get(retrying()).size("messages"), 0U);
    }
}

TEST_F(JobsContract, UnfinishedJobsKeepTheirModeUntilTheyAreRemoved) {
    configure();
    submit({R"("jobId":"a")"});
    const std::string cumulative = R"({"queue":")" + queue() +
                                   R"(","options":{"ordering":"partition","ackMode":"cumulative"})";
    EXPECT_EQ(post("/api/v1/configure", cumulative + R"(,"mode":"create"})").at("options.ordering"),
              "none");
    EXPECT_EQ(post("/api/v1/configure", cumulative + "}").status(), 400);
    post("/api/v1/resources/queues/" + queue() + "/purge", "");
    EXPECT_EQ(state("a"), "removed");
    EXPECT_EQ(post("/api/v1/configure", cumulative + "}").status(), 200);
}

TEST_F(JobsContract, FinishedJobsAndDeadLettersExpire) {
    configure(R"(,"jobRetentionSeconds":1,"deadLetterRetentionSeconds":1)");
    submit({R"("jobId":"a")"});
    ack(take_one(), "dlq");
    await(job("a"), [](const Answer& response) { return response.status() == 404; });
    await("/api/v1/dlq?queue=" + queue(),
          [](const Answer& response) { return response.at("total") == "0"; });
}

} // namespace
} // namespace queen::test
