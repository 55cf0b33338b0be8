#include "load/verifier.hpp"

#include <gtest/gtest.h>

namespace queen::bench {
namespace {

using namespace std::chrono_literals;

/// Producer 0 has two confirmed messages. Producer 1 has sent one and received no response.
class VerifierTest : public testing::Test {
protected:
    bool deliver(Message message, std::int64_t offset, Nanoseconds requested = {}) {
        return verifier.delivered({message, offset}, SteadyTime(requested));
    }

    void expect(const Verification& expected) const {
        const Verification actual = verifier.result();
        EXPECT_EQ(actual.verified, expected.verified);
        EXPECT_EQ(actual.lost, expected.lost);
        EXPECT_EQ(actual.duplicated, expected.duplicated);
        EXPECT_EQ(actual.out_of_order, expected.out_of_order);
        EXPECT_EQ(actual.corrupt, expected.corrupt);
        EXPECT_EQ(actual.redelivered, expected.redelivered);
        EXPECT_EQ(actual.clean(), actual.first_violation.empty());
    }

    const Message first{0, 0, 0}, second{0, 1, 0}, unconfirmed{1, 0, 0};
    std::vector<ProducerProgress> producers{{2, 2}, {1, 0}};
    Verifier verifier{producers, 2};
};

TEST_F(VerifierTest, PartitionsAndProducersMayInterleave) {
    EXPECT_TRUE(deliver({0, 1, 1}, 0));
    EXPECT_TRUE(deliver(unconfirmed, 0));
    EXPECT_TRUE(deliver(first, 1));
    expect({.verified = 3});
}

TEST_F(VerifierTest, OnlyConfirmedMessagesCanBeLost) {
    expect({.lost = 2});
    deliver(first, 0);
    deliver(unconfirmed, 1);
    expect({.verified = 2, .lost = 1});
    EXPECT_EQ(verifier.result().first_violation, "message 0-1 was never delivered");
}

TEST_F(VerifierTest, AnIndividualAckCoversOnlyItsOwnMessage) {
    Verifier individual(producers, 2, DeliveryMode::individual);
    individual.delivered({first, 0}, {});
    individual.delivered({second, 1}, {});
    individual.withheld({first, 0});
    individual.acknowledged({second, 1}, SteadyTime(5s));
    EXPECT_EQ(individual.result().lost, 1);
    individual.delivered({first, 0}, SteadyTime(6s));
    EXPECT_TRUE(individual.result().clean());
    individual.delivered({second, 1}, SteadyTime(6s));
    EXPECT_EQ(individual.result().duplicated, 1);
}

TEST_F(VerifierTest, OnlyAnUnorderedQueueMayDeliverALaterOffsetFirst) {
    for (const DeliveryMode mode : {DeliveryMode::individual, DeliveryMode::unordered}) {
        Verifier checked(producers, 2, mode);
        checked.delivered({second, 1}, {});
        checked.delivered({first, 0}, {});
        EXPECT_EQ(checked.result().out_of_order, mode == DeliveryMode::unordered ? 0 : 1);
    }
}

TEST_F(VerifierTest, AnUnorderedQueueStillStoresEachMessageOnceAndInOrder) {
    Verifier unordered(producers, 2, DeliveryMode::unordered);
    unordered.delivered({first, 2}, {});
    unordered.delivered({second, 1}, {});
    unordered.delivered({first, 0}, {});
    EXPECT_EQ(unordered.result().out_of_order, 1);
    EXPECT_EQ(unordered.result().duplicated, 1);
}

TEST_F(VerifierTest, AMessageAtTwoOffsetsIsDuplicated) {
    deliver(first, 0);
    EXPECT_FALSE(deliver(first, 1));
    expect({.verified = 1, .lost = 1, .duplicated = 1});
}

TEST_F(VerifierTest, ARedeliveryIsAllowedUntilItsAckIsConfirmed) {
    deliver(first, 0);
    deliver(second, 1);
    verifier.acknowledged({first, 0}, SteadyTime(5s));
    EXPECT_FALSE(deliver(first, 0, 4s));
    deliver(second, 1, 6s);
    expect({.verified = 2, .redelivered = 2});
    deliver(first, 0, 6s);
    expect({.verified = 2, .duplicated = 1, .redelivered = 2});
}

TEST_F(VerifierTest, StoringInTheWrongOrderIsDetected) {
    deliver(second, 0);
    deliver(first, 1);
    expect({.verified = 2, .out_of_order = 1});
}

TEST_F(VerifierTest, DeliveringOffsetsInTheWrongOrderIsDetected) {
    deliver(first, 1);
    deliver(unconfirmed, 0);
    deliver(second, 2);
    expect({.verified = 3, .out_of_order = 1});
}

TEST_F(VerifierTest, MessagesThatWereNeverSentAreCorrupt) {
    deliver({2, 0, 0}, 0);
    deliver({0, 2, 0}, 1);
    deliver({0, 0, 2}, 2);
    verifier.delivered({.message = first, .intact = false}, {});
    expect({.lost = 2, .corrupt = 4});
}

} // namespace
} // namespace queen::bench
