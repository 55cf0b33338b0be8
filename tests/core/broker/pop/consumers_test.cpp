#include "broker/pop/consumers.hpp"
#include "support/manual_clock.hpp"

#include <gtest/gtest.h>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;

class ConsumersTest : public testing::Test {
protected:
    static PopRequest request(std::string id, std::string tenant = "t") {
        PopRequest pop;
        pop.tenant = std::move(tenant);
        pop.group = "g";
        pop.consumer_id = std::move(id);
        return pop;
    }
    void pop(const PopRequest& pop, std::string_view queue = "q") {
        const Consumers::OpenPop open(consumers, pop, queue);
    }

    test::ManualClock clock;
    Consumers consumers{clock};
};

TEST_F(ConsumersTest, ListsOnlyTheTenantAndQueueThatAreAskedFor) {
    pop(request("a"));
    pop(request("b"), "q2");
    pop(request("c", "t2"));
    ASSERT_EQ(consumers.list("t", "q").size(), 1U);
    EXPECT_EQ(consumers.list("t", "q")[0].id, "a");
    EXPECT_EQ(consumers.list("t", "").size(), 2U);
}

TEST_F(ConsumersTest, AConsumerIsListedWhileItWaitsAndForAWhileAfterwards) {
    {
        const Consumers::OpenPop open(consumers, request("a"), "q");
        clock.advance(2 * Consumers::kMemory);
        consumers.forget("t", "q");
        EXPECT_EQ(consumers.list("t", "q").size(), 1U);
    }
    clock.advance(Consumers::kMemory - 1s);
    EXPECT_EQ(consumers.list("t", "q").size(), 1U);
    clock.advance(1s);
    EXPECT_TRUE(consumers.list("t", "q").empty());
}

TEST_F(ConsumersTest, AFloodOfIdsDisplacesNeitherWaitingNorBusyConsumers) {
    const Consumers::OpenPop open(consumers, request("waiting"), "other");
    constexpr std::size_t kIds = 3 * Consumers::kMaxIdle;
    for (std::size_t i = 0; i < kIds; ++i) {
        clock.advance(1us);
        pop(request(std::to_string(i)));
        pop(request("busy"), "other");
    }
    EXPECT_LE(consumers.list("t", "q").size(), Consumers::kMaxIdle);
    const auto others = consumers.list("t", "other");
    ASSERT_EQ(others.size(), 2U);
    EXPECT_EQ(others[0].pops, std::int64_t{kIds});
}

} // namespace
} // namespace queen::broker
