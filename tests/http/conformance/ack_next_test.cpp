// Acks that also pop the next batch.
#include "http/conformance/conformance.hpp"

namespace queen::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class AckNextContract : public ConformanceTest {
protected:
    std::string next(const std::string& more = {}) const {
        return R"("next":{"queue":")" + queue() + R"(","batch":1)" + more + "}";
    }
    static Delivery next_of(const Answer& acked, const std::string& group) {
        const auto field = [&](const char* name) {
            return acked.at(std::string("next.messages.0.") + name);
        };
        return {field("transactionId"), field("partition"), field("partitionId"), field("leaseId"),
                group};
    }
};

TEST_F(AckNextContract, AConsumerWorksThroughASegmentWithOneRequestPerMessage) {
    std::vector<std::string> payloads;
    for (char letter = 'a'; letter <= 'h'; ++letter) {
        payloads.push_back('"' + std::string(500, letter) + '"');
    }
    for (const std::string ordering : {"partition", "none"}) {
        post("/api/v1/configure",
             R"({"queue":")" + queue() + R"(","options":{"ordering":")" + ordering + R"("}})");
        if (ordering == "partition") {
            push(queue(), "p", payloads);
        }
        Delivery message = take(queue(), "batch=1&consumerGroup=" + ordering).at(0);
        for (std::size_t i = 1; i < payloads.size(); ++i) {
            const auto acked = ack(message, "completed", next(R"(,"partition":"p")"));
            ASSERT_EQ(acked.at("results.0.success"), "true") << acked.body();
            EXPECT_EQ('"' + acked.at("next.messages.0.data") + '"', payloads[i]);
            EXPECT_EQ(acked.at("next.consumerGroup"), ordering);
            message = next_of(acked, ordering);
        }
        const auto last = ack(message, "completed", next());
        EXPECT_EQ(last.at("results.0.leaseReleased"), "true");
        EXPECT_EQ(last.at("next"), "null");
    }
}

TEST_F(AckNextContract, ThePopFindsThePartitionThatTheAckFreed) {
    push(queue(), "p", {"0", "1", "2"});
    Answer response = call_at(0, "GET", pop_path(queue(), "batch=1&wait=true"));
    std::string lease = response.at("leaseId");
    const std::string partition = response.at("partitionId");
    for (const auto& [offset, more] : {std::pair{0, ""}, {1, R"(,"wait":true)"}}) {
        response = call_at(0, "POST", "/api/v1/ack/batch",
                           R"({"acknowledgments":[{"partitionId":")" + partition +
                               R"(","leaseId":")" + lease + R"(","offset":)" +
                               std::to_string(offset) + "}]," + next(more) + "}");
        EXPECT_THAT(response.column("next.messages", "offset"),
                    ElementsAre(std::to_string(offset + 1)));
        lease = response.at("next.leaseId");
    }
}

TEST_F(AckNextContract, ANackedMessageCanBeTheNextOne) {
    push(queue(), "p", {"0"});
    const auto nacked = ack(take(queue()).at(0), "retry", next(R"(,"partition":"p")"));
    EXPECT_EQ(nacked.at("next.messages.0.deliveryAttempt"), "2");
}

TEST_F(AckNextContract, AnInvalidPopRejectsTheWholeRequest) {
    push(queue(), "p", {"0"});
    const Delivery message = take(queue()).at(0);
    for (const std::string& invalid :
         {std::string(R"("next":[])"), std::string(R"("next":{})"),
          std::string(R"("next":{"partition":"p"})"), std::string(R"("next":{"queue":7})"),
          next(R"(,"wait":"soon")"), next(R"(,"timeout":{})"), next(R"(,"conflation":true)")}) {
        const auto rejected = ack(message, "completed", invalid);
        EXPECT_EQ(rejected.status(), 400) << invalid;
        EXPECT_THAT(rejected.at("error"), HasSubstr("next"));
    }
    EXPECT_EQ(ack(message, "completed", R"("next":null)").at("0.noop"), "false");
}

} // namespace
} // namespace queen::test
