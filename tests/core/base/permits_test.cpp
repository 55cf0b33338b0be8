#include "base/permits.hpp"
#include "support/manual_clock.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace queen {
namespace {

using namespace std::chrono_literals;

class PermitsTest : public testing::Test {
protected:
    /// Runs up to `demand` batches at a time on a server that takes 5 ms for `capacity` of them.
    std::size_t limit_with(std::size_t capacity, std::size_t demand = 100) {
        for (int round = 0; round < 300; ++round) {
            std::vector<Permits::Permit> running;
            while (running.size() < std::min(demand, permits_.stats().limit)) {
                running.push_back(permits_.try_acquire());
            }
            clock_.advance(5000us * std::max(running.size(), capacity) / capacity);
            running.front().completed(10);
        }
        return permits_.stats().limit;
    }

    test::ManualClock clock_;
    Permits permits_{clock_, 16};
};

TEST_F(PermitsTest, ADroppedPermitIsReleased) {
    const auto first = permits_.try_acquire();
    {
        const auto second = permits_.try_acquire();
        EXPECT_TRUE(first && second);
        EXPECT_FALSE(permits_.try_acquire());
    }
    EXPECT_TRUE(permits_.try_acquire());
    EXPECT_EQ(permits_.stats().in_use, 1u);
}

TEST_F(PermitsTest, ASmallBatchDoesNotStartRightBehindALargerOne) {
    auto large = permits_.try_acquire(20);
    EXPECT_FALSE(permits_.try_acquire(1));
    EXPECT_TRUE(permits_.try_acquire(20));
    large = {};
    EXPECT_TRUE(permits_.try_acquire(1)) << "an idle broker adds no wait";
    large = permits_.try_acquire(20);
    clock_.advance(10ms);
    EXPECT_TRUE(permits_.try_acquire(1)) << "a slow batch does not hold up new requests";
}

TEST_F(PermitsTest, TheLimitFollowsTheCapacityOfTheServer) {
    EXPECT_THAT(limit_with(8), testing::AnyOf(8u, 9u));
    EXPECT_EQ(limit_with(100), 16u);
    EXPECT_THAT(limit_with(4), testing::AnyOf(4u, 5u));
    EXPECT_EQ(limit_with(1), Permits::kMinLimit);
}

TEST_F(PermitsTest, OnlyLargeBatchesOverlapUntilASaturatedServerRecovers) {
    const auto overlaps = [&](std::size_t waiting, std::chrono::milliseconds time) {
        auto first = permits_.try_acquire(4);
        const auto second = permits_.try_acquire(waiting);
        clock_.advance(time);
        first.completed(4);
        return static_cast<bool>(second);
    };
    EXPECT_TRUE(overlaps(4, 1ms));
    EXPECT_TRUE(overlaps(4, 3ms));
    EXPECT_TRUE(overlaps(4, 3ms));
    EXPECT_FALSE(overlaps(31, 3ms));
    EXPECT_TRUE(overlaps(32, 3ms));
    for (int i = 0; i < 16; ++i) {
        EXPECT_FALSE(overlaps(4, 1ms));
    }
    EXPECT_TRUE(overlaps(4, 1ms));
}

TEST_F(PermitsTest, ALimitThatIsNotUsedDoesNotGrow) {
    EXPECT_EQ(limit_with(100, 1), Permits::kMinLimit);
}

TEST_F(PermitsTest, ABatchIsComparedWithRecentBatchesOfItsSize) {
    const auto baseline_after = [&](std::chrono::milliseconds time, std::size_t size) {
        auto permit = permits_.try_acquire();
        clock_.advance(time);
        permit.completed(size);
        return permits_.stats().baseline;
    };
    EXPECT_EQ(baseline_after(1ms, 1), 1ms);
    EXPECT_EQ(baseline_after(9ms, 100), 9ms);
    clock_.advance(31s);
    EXPECT_EQ(baseline_after(4ms, 1), 1ms);
    clock_.advance(31s);
    EXPECT_EQ(baseline_after(4ms, 1), 4ms);
}

} // namespace
} // namespace queen
