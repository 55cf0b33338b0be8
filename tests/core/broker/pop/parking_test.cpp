#include "broker/long_polling/parking.hpp"
#include "support/manual_ticker.hpp"

#include <gtest/gtest.h>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;

/// A group with an idle source. It parks again whenever it is resumed.
class IdleGroup final : public Waiter, public std::enable_shared_from_this<IdleGroup> {
public:
    IdleGroup(Parking& parking, int group)
        : parking_(parking), place_(parking.enter({.gate = "k", .group = std::to_string(group)})) {}
    void resume() override {
        parking_.ticket(*place_);
        parking_.park(*place_, shared_from_this(), SteadyTime::max(), true);
    }

private:
    Parking& parking_;
    const std::unique_ptr<Parking::Place> place_;
};

std::uint64_t polls_of_idle_groups(int count, Nanoseconds time) {
    test::ManualClock clock;
    test::ManualTicker ticker(clock);
    Parking parking(ticker, clock, {});
    std::vector<std::shared_ptr<IdleGroup>> groups;
    for (int i = 0; i < count; ++i) {
        groups.push_back(std::make_shared<IdleGroup>(parking, i));
    }
    for (const auto& group : groups) {
        group->resume();
    }
    ticker.advance(time);
    parking.close();
    return parking.statistics().floor_looks;
}

TEST(Parking, IdleGroupsShareABoundedNumberOfPolls) {
    EXPECT_EQ(polls_of_idle_groups(2'000, 16s), 16u * 125);
    EXPECT_EQ(polls_of_idle_groups(5'000, 30s), 0u);
}

TEST(Backoff, GrowsAfterTheThresholdUpToTheFloor) {
    const Backoff backoff;
    EXPECT_EQ(backoff.interval(1), 100ms);
    EXPECT_EQ(backoff.interval(3), 100ms);
    EXPECT_EQ(backoff.interval(4), 800ms);
    EXPECT_EQ(backoff.interval(5), 1000ms);
    EXPECT_EQ(backoff.interval(1'000'000), 1000ms);
}

// A burst of pushes is one wake at once and one when the quiet time is over.
TEST(Parking, ABurstOfPushesWakesTwice) {
    struct Counting final : Waiter {
        void resume() override { ++resumed; }
        int resumed = 0;
    };
    test::ManualClock clock;
    test::ManualTicker ticker(clock);
    Parking parking(ticker, clock, {});
    const WaitScope scope{.gate = "k", .group = "g", .partition = {}, .labels = {}};
    std::vector<std::unique_ptr<Parking::Place>> places;
    std::vector<std::shared_ptr<Counting>> waiters;
    for (int i = 0; i < 10; ++i) {
        places.push_back(parking.enter(scope));
        waiters.push_back(std::make_shared<Counting>());
        parking.ticket(*places.back());
        ASSERT_TRUE(parking.park(*places.back(), waiters.back(), SteadyTime::max()));
    }
    for (int i = 0; i < 4; ++i) {
        parking.wake("k", "", {}, 1, Parking::Urgency::coalesced);
    }
    EXPECT_EQ(parking.parked(), 9u);
    ticker.advance(Parking::kCoalesce);
    EXPECT_EQ(parking.parked(), 6u) << "the three that waited come together";
    EXPECT_EQ(waiters[0]->resumed, 1) << "in the order of arrival";
    EXPECT_EQ(waiters[4]->resumed, 0);
    parking.close();
}

TEST(Parking, AWaiterKeepsItsPlaceWhenItLooksInVain) {
    struct Silent final : Waiter {
        void resume() override {}
    };
    test::ManualClock clock;
    test::ManualTicker ticker(clock);
    Parking parking(ticker, clock, {});
    const WaitScope scope{.gate = "k", .group = "g", .partition = {}, .labels = {}};
    const auto first = parking.enter(scope);
    const auto second = parking.enter(scope);
    const auto waiter = std::make_shared<Silent>();
    for (auto* place : {second.get(), first.get()}) {
        parking.ticket(*place);
        ASSERT_TRUE(parking.park(*place, waiter, SteadyTime::max()));
    }
    parking.wake("k", "", {}, 1, Parking::Urgency::at_once);
    EXPECT_FALSE(parking.leave(*first)) << "it came first, so it was woken first";
    EXPECT_TRUE(parking.leave(*second));
}

} // namespace
} // namespace queen::broker
