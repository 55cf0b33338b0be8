#include "load/latency.hpp"

#include <gtest/gtest.h>

namespace queen::bench {
namespace {

using namespace std::chrono_literals;

/// Simulates 1,000 requests that take 1 ms each, except for one that takes 1 s.
Latencies with_one_stall(Schedule schedule) {
    Latencies latencies;
    SteadyTime time{};
    for (int request = 0; request < 1'000; ++request) {
        time = std::max(time, schedule.due(time));
        const SteadyTime due = schedule.take(time);
        time += request == 500 ? 1'000ms : 1ms;
        latencies.add(time - due);
    }
    return latencies;
}

TEST(Latencies, QuantilesAreRoundedUpByLessThanOnePercent) {
    EXPECT_EQ(Latencies().milliseconds(0.5), 0);
    for (Nanoseconds unit = 1ns; unit < 1min; unit *= 7) {
        Latencies latencies;
        for (int i = 1; i <= 64; ++i) {
            latencies.add(i * unit);
        }
        for (const int rank : {1, 32, 63, 64}) {
            const double exact = static_cast<double>(rank * unit.count()) / 1e6;
            EXPECT_GE(latencies.milliseconds(rank / 64.0), exact);
            EXPECT_LT(latencies.milliseconds(rank / 64.0), exact * 1.01);
        }
    }
}

TEST(Schedule, AClosedLoopChargesAStallToOneRequest) {
    const Latencies latencies = with_one_stall({});
    EXPECT_NEAR(latencies.milliseconds(0.99), 1, 0.01);
    EXPECT_NEAR(latencies.milliseconds(1), 1'000, 10);
}

TEST(Schedule, AFixedRateChargesAStallToEveryDelayedRequest) {
    // Each request after the stall makes up 9 ms: 1000, 991, 982 and so on.
    const Latencies latencies = with_one_stall({SteadyTime{}, 10ms});
    EXPECT_NEAR(latencies.milliseconds(0.99), 910, 5);
    EXPECT_NEAR(latencies.milliseconds(0.9), 100, 1);
    EXPECT_NEAR(latencies.milliseconds(0.5), 1, 0.01);
}

TEST(Schedule, RequestsThatWereNeverSentCountTheirWait) {
    const SteadyTime start{};
    Schedule schedule(start, 10ms);
    schedule.take(start);
    Latencies latencies;
    EXPECT_EQ(schedule.abandon(start + 45ms, latencies), 4);
    EXPECT_NEAR(latencies.milliseconds(0), 5, 0.05);
    EXPECT_NEAR(latencies.milliseconds(1), 35, 0.35);
    EXPECT_EQ(Schedule().abandon(start + 45ms, latencies), 0);
}

} // namespace
} // namespace queen::bench
