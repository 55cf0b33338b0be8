#include "broker/candidates/canary_history.hpp"

#include <gtest/gtest.h>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;

constexpr WallTime kFullHour{1000h};

TEST(CanaryHistory, ListsEveryMinuteSinceTheStart) {
    CanaryHistory history(kFullHour + 40s);
    history.record({.calls = 1}, kFullHour + 41s);
    history.record({.calls = 1, .messages = 5, .claim_seconds = 2, .lag_seconds = 3},
                   kFullHour + 59s);
    const auto listed = history.minutes(kFullHour + 130s);
    ASSERT_EQ(listed.size(), 3U);
    EXPECT_EQ(listed[0].work.calls, 2);
    EXPECT_EQ(listed[0].work.messages, 5);
    EXPECT_EQ(listed[0].work.claim_seconds, 2);
    EXPECT_EQ(listed[0].work.lag_seconds, 3);
    EXPECT_EQ(listed[1].work.calls, 0);
    EXPECT_EQ(listed[0].covered.count(), 20);
    EXPECT_EQ(listed[1].covered.count(), 60);
    EXPECT_EQ(listed[2].covered.count(), 10);
}

TEST(CanaryHistory, ForgetsWorkAfterAnHour) {
    CanaryHistory history(kFullHour);
    history.record({.calls = 7}, kFullHour);
    history.record({.calls = 7}, kFullHour + 1min);
    history.record({.calls = 1}, kFullHour + 61min);
    const auto listed = history.minutes(kFullHour + 61min + 1s);
    ASSERT_EQ(listed.size(), 60U);
    EXPECT_EQ(listed[58].work.calls, 0);
    EXPECT_EQ(listed[59].work.calls, 1);
}

TEST(CanaryHistory, IsEmptyIfTheClockIsSetBackBeforeTheStart) {
    const CanaryHistory history(kFullHour + 40s);
    EXPECT_TRUE(history.minutes(kFullHour + 30s).empty());
}

} // namespace
} // namespace queen::broker
