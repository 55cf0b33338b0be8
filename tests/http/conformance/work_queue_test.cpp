// Per-message delivery, delivery limits, and the routes that operate a queue.
#include "http/conformance/conformance.hpp"

#include <set>

namespace queen::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::SizeIs;

class WorkQueueContract : public ConformanceTest {
protected:
    void configure(const std::string& options) {
        const auto answer = post("/api/v1/configure",
                                 R"({"queue":")" + queue() + R"(","options":)" + options + "}");
        ASSERT_EQ(answer.status(), 200) << answer.body();
    }
    Answer operate(const std::string& verb) {
        return post("/api/v1/resources/queues/" + queue() + "/" + verb, "");
    }
    Answer change_lease(const Delivery& message, const std::string& milliseconds) {
        return post("/api/v1/lease/" + message.lease_id + "/messages",
                    R"({"consumerGroup":")" + message.group + R"(","messages":[{"partitionId":")" +
                        message.partition_id + R"(","offset":)" + message.offset +
                        R"(,"leaseMs":)" + milliseconds + "}]}");
    }
    static std::string address(const Delivery& message) {
        return "/api/v1/messages/" + message.partition_id + "/" + message.transaction_id;
    }
    /// "id#attempt" of each message.
    static std::vector<std::string> named(const std::vector<Delivery>& messages) {
        std::vector<std::string> names;
        names.reserve(messages.size());
        for (const Delivery& message : messages) {
            names.push_back(message.transaction_id + "#" + message.attempt);
        }
        return names;
    }
    Answer dead_letters() { return get("/api/v1/dlq?queue=" + queue()); }
};

TEST_F(WorkQueueContract, AnIndividualAckCompletesOnlyItsMessage) {
    configure(R"({"ackMode":"individual"})");
    push(queue(), "p", {"0", "1", "2"});
    const auto batch = take(queue());
    ASSERT_THAT(batch, SizeIs(3));
    EXPECT_EQ(ack(batch[1]).at("0.leaseReleased"), "false");
    EXPECT_EQ(get(address(batch[1])).at("status"), "completed");
    EXPECT_EQ(get(address(batch[0])).at("status"), "processing");
    EXPECT_EQ(ack(batch[2], "retry").at("0.success"), "true");
    EXPECT_EQ(get(pop_path(queue())).status(), 204) << "the oldest message is still leased";
    EXPECT_EQ(ack(batch[0], "failed").at("0.leaseReleased"), "true");
    push(queue(), "p", {"3"}, {"t3"});
    EXPECT_THAT(named(take(queue())), ElementsAre("t0#2", "t2#2", "t3#1"));
    const auto shown = get(address(batch[0]));
    EXPECT_EQ(shown.at("deliveries.0.attempts"), "2");
    EXPECT_EQ(shown.at("deliveries.0.failures"), "1");
    EXPECT_EQ(shown.at("deliveries.0.leased"), "true");
}

TEST_F(WorkQueueContract, WaitingConsumersShareOnePartition) {
    constexpr std::size_t kConsumers = 12;
    configure(R"({"ordering":"none"})");
    std::vector<HttpClient> consumers;
    for (std::size_t i = 0; i < kConsumers; ++i) {
        consumers.push_back(connection(i % brokers()));
        consumers.back().start("GET", pop_path(queue(), "batch=1&wait=true&timeout=50000"));
    }
    push(queue(), "p", std::vector<std::string>(kConsumers, "1"));
    std::set<std::string> offsets;
    for (auto& consumer : consumers) {
        const auto messages = deliveries(Answer("a waiting pop", consumer.read()));
        ASSERT_THAT(messages, SizeIs(1));
        offsets.insert(messages[0].offset);
    }
    EXPECT_THAT(offsets, SizeIs(kConsumers));
    const auto depth = get("/api/v1/resources/queues/" + queue() + "/depth");
    EXPECT_EQ(depth.at("processing") + "/" + depth.at("pending"), "12/0");
    push(queue(), "p", {"1"}, {"late"});
    EXPECT_THAT(named(take(queue())), ElementsAre("late#1"));
}

TEST_F(WorkQueueContract, AWaitingPopGetsAMessageWhoseLeaseOrDelayEnds) {
    configure(R"({"ordering":"none"})");
    push(queue(), "p", {"0", "1"});
    const auto batch = take(queue());
    ASSERT_THAT(batch, SizeIs(2));
    const auto waiting = pop_path(queue(), "wait=true&timeout=20000");
    EXPECT_EQ(change_lease(batch[1], "200").at("results.0.success"), "true");
    EXPECT_THAT(named(deliveries(get(waiting))), ElementsAre("t1#2"));
    EXPECT_EQ(change_lease(batch[1], "200").at("results.0.error"), "invalid or expired lease");
    EXPECT_EQ(ack(batch[0], "retry", R"("delayMs":200)").at("0.success"), "true");
    const auto again = deliveries(get(waiting));
    ASSERT_THAT(named(again), ElementsAre("t0#2"));
    EXPECT_EQ(ack(again[0], "retry", R"("delayMs":600000)").at("0.success"), "true");
    EXPECT_EQ(get("/api/v1/resources/queues/" + queue() + "/depth").at("delayed"), "1");
}

TEST_F(WorkQueueContract, BadLeaseChangesAndDelaysAreRejected) {
    push(queue(), "p", {"0"});
    const auto message = take(queue()).at(0);
    EXPECT_THAT(change_lease(message, "0").at("results.0.error"), HasSubstr("ackMode individual"));
    for (const std::string bad : {"-1", "1.5", "7776000001", "\"1\""}) {
        EXPECT_EQ(change_lease(message, bad).status(), 400) << bad;
        EXPECT_EQ(ack(message, "retry", R"("delayMs":)" + bad).status(), 400) << bad;
    }
    EXPECT_EQ(change_lease(message, "604800001").status(), 400);
    EXPECT_EQ(change_lease(message, "null").status(), 400);
    EXPECT_EQ(ack(message).at("0.success"), "true");
}

TEST_F(WorkQueueContract, ATransactionAcknowledgesOneMessageAndDelaysAnother) {
    configure(R"({"ordering":"none"})");
    push(queue(), "p", {"0", "1", "2"});
    const auto batch = take(queue());
    ASSERT_THAT(batch, SizeIs(3));
    const auto operation = R"({"type":"ack","partitionId":")" + batch[0].partition_id + "\",";
    const auto body = R"({"operations":[)" + operation + R"("transactionId":"t2"},)" + operation +
                      R"("offset":1,"status":"retry","delayMs":600000}],"requiredLeases":[")" +
                      batch[0].lease_id + "\"]}";
    EXPECT_EQ(post("/api/v1/transaction", body).at("success"), "true");
    EXPECT_EQ(post("/api/v1/transaction", body).at("reason"), "rejected_ack");
    const auto depth = get("/api/v1/resources/queues/" + queue() + "/depth");
    EXPECT_EQ(depth.at("processing") + "/" + depth.at("delayed"), "1/1");
}

TEST_F(WorkQueueContract, APopDeadLettersAMessageThatReachedMaxDeliveries) {
    configure(R"({"maxDeliveries":2})");
    push(queue(), "p", {"0", "1"});
    for (int i = 0; i < 2; ++i) {
        ack(take(queue(), "batch=1").at(0), "retry");
    }
    EXPECT_THAT(named(take(queue())), ElementsAre("t1#1"));
    const auto letters = dead_letters();
    EXPECT_THAT(letters.column("messages", "transactionId"), ElementsAre("t0"));
    EXPECT_EQ(letters.at("messages.0.errorMessage"), "maxDeliveries reached after 2 deliveries");
}

TEST_F(WorkQueueContract, APostponedMessageDoesNotApproachMaxDeliveries) {
    configure(R"({"ordering":"none","maxDeliveries":2})");
    push(queue(), "p", {"0"});
    for (int i = 0; i < 4; ++i) {
        const auto messages = take(queue());
        ASSERT_THAT(named(messages), ElementsAre("t0#1"));
        ack(messages[0], "postponed");
    }
}

TEST_F(WorkQueueContract, TheLastDeliveryAfterAnExpiredLeaseIsAloneAndMarked) {
    configure(R"({"ordering":"none","maxDeliveries":2})");
    push(queue(), "p", {"0", "1"});
    const auto first = take(queue(), "batch=10");
    ASSERT_THAT(first, SizeIs(2));
    for (const Delivery& message : first) {
        change_lease(message, "0");
    }
    for (const char* id : {"t0", "t1"}) {
        const auto last = get("/api/v1/pop/queue/" + queue() + "?batch=10&wait=true&timeout=30000");
        EXPECT_THAT(last.column("messages", "transactionId"), ElementsAre(id));
        EXPECT_EQ(last.at("messages.0.lastDelivery"), "true");
    }
}

TEST_F(WorkQueueContract, ARedriveQueueReceivesItInstead) {
    configure(R"({"ordering":"none","maxDeliveries":1,"redriveQueue":")" + queue("dead") + "\"}");
    const auto pushed = push(queue(), "p", {R"({"n": 0})", "1"});
    change_lease(take(queue(), "batch=1").at(0), "0");
    EXPECT_THAT(named(take(queue())), ElementsAre("t1#1"));
    const auto moved =
        await(pop_path(queue("dead")), [](const Answer& answer) { return answer.status() == 200; });
    EXPECT_EQ(moved.at("messages.0.id"), pushed.at("0.message_id"));
    EXPECT_EQ(moved.at("messages.0.partition"), "p");
    EXPECT_EQ(moved.at("messages.0.data.n"), "0");
    EXPECT_EQ(dead_letters().at("total"), "0");
}

TEST_F(WorkQueueContract, AnOperatorDeadLettersOneMessageAndReplaysItToItsGroup) {
    push(queue(), "p", {"0", "1"});
    const auto batch = take(queue(), "consumerGroup=mail");
    ASSERT_THAT(batch, SizeIs(2));
    EXPECT_THAT(take(queue(), "consumerGroup=billing&autoAck=true"), SizeIs(2));
    const std::string body = R"({"consumerGroup":"mail","error":"stuck"})";
    EXPECT_EQ(post(address(batch[1]) + "/dead-letter", body).status(), 409);
    EXPECT_EQ(post(address(batch[0]) + "x/dead-letter", body).status(), 404);
    EXPECT_EQ(post(address(batch[0]) + "/dead-letter", body).at("offset"), "0");
    EXPECT_EQ(post(address(batch[0]) + "/dead-letter", body).status(), 409);
    const auto letters = dead_letters();
    EXPECT_EQ(letters.at("messages.0.errorMessage"), "stuck");

    const auto id = letters.at("messages.0.id");
    EXPECT_EQ(post("/api/v1/dlq/" + id + "/replay", R"({"toGroup":true})").at("result"), "moved");
    push(queue(), "p", {"2"}, {"t2"});
    EXPECT_THAT(named(take(queue(), "consumerGroup=mail")),
                ElementsAre("t1#1", "dlq:" + id + "#1", "t2#1"));
    EXPECT_THAT(named(take(queue(), "consumerGroup=billing")), ElementsAre("t2#1"));
}

TEST_F(WorkQueueContract, APausedQueueDeliversAfterItIsResumed) {
    EXPECT_EQ(operate("pause").status(), 404);
    push(queue(), "p", {"0"});
    EXPECT_EQ(operate("pause").at("paused"), "true");
    EXPECT_EQ(get("/api/v1/resources/queues/" + queue()).at("paused"), "true");
    EXPECT_EQ(call_at(0, "GET", pop_path(queue())).status(), 204);
    auto waiting = connection(0);
    waiting.start("GET", pop_path(queue(), "wait=true&timeout=20000"));
    EXPECT_EQ(get(pop_path(queue())).status(), 204);
    EXPECT_EQ(operate("resume").at("paused"), "false");
    EXPECT_THAT(named(deliveries(Answer("a waiting pop", waiting.read()))), ElementsAre("t0#1"));
}

TEST_F(WorkQueueContract, APurgeKeepsTheSettingsAndGroups) {
    EXPECT_EQ(operate("purge").status(), 404);
    configure(R"({"ackMode":"individual"})");
    push(queue(), "p", {"0", "1", "2"});
    const auto leased = take(queue(), "consumerGroup=g&batch=1");
    EXPECT_EQ(operate("purge").at("purged"), "3");
    EXPECT_EQ(ack(leased.at(0)).at("0.noop"), "true");
    EXPECT_EQ(get("/api/v1/resources/queues/" + queue()).at("options.ackMode"), "individual");
    push(queue(), "p", {"3"}, {"t3"});
    EXPECT_THAT(named(take(queue(), "consumerGroup=g")), ElementsAre("t3#1"));
    EXPECT_THAT(named(take(queue(), "consumerGroup=new")), ElementsAre("t3#1"));
}

} // namespace
} // namespace queen::test
