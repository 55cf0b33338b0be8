#include "broker/pop/queue_configs.hpp"
#include "broker/pop/seeded_groups.hpp"
#include "support/manual_clock.hpp"

#include <gtest/gtest.h>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;

TEST(QueueConfigs, AnOlderAnswerChangesNothing) {
    QueueConfigs configs;
    configs.learn("q", {{1s, 2s, SteadyTime(10s)}, 0s});
    configs.learn("q", {{5s, 6s, SteadyTime(9s)}, 0s});
    ASSERT_TRUE(configs.known("q", SteadyTime(11s), 30s));
    EXPECT_EQ(configs.known("q", SteadyTime(11s), 30s)->visible.window, 2s);
    EXPECT_FALSE(configs.known("q", SteadyTime(41s), 30s)) << "too old";
}

TEST(QueueConfigs, AKnownQueueNeverCostsTheOthersTheirPlace) {
    QueueConfigs configs;
    for (std::size_t i = 0; i < QueueConfigs::kMaxQueues; ++i) {
        configs.learn("q" + std::to_string(i), {{0s, 1s, SteadyTime(1s)}, 0s});
    }
    configs.learn("q0", {{0s, 2s, SteadyTime(2s)}, 0s});
    EXPECT_TRUE(configs.known("q1", SteadyTime(2s), 30s));
    configs.learn("one more", {{0s, 1s, SteadyTime(2s)}, 0s});
    std::size_t kept = 0;
    for (std::size_t i = 0; i < QueueConfigs::kMaxQueues; ++i) {
        kept += configs.known("q" + std::to_string(i), SteadyTime(2s), 30s) ? 1U : 0U;
    }
    EXPECT_LT(kept, QueueConfigs::kMaxQueues) << "bounded";
    EXPECT_GT(kept, QueueConfigs::kMaxQueues * 88 / 100);
}

TEST(SeededGroups, MostGroupsStayCachedWhenMoreAreActiveThanFit) {
    constexpr std::size_t kGroups = CachePruner::kMaxSize * 11 / 10;
    test::ManualClock clock;
    SeededGroups groups(clock);
    const auto poll_each_group = [&] {
        std::size_t misses = 0;
        for (std::size_t i = 0; i < kGroups; ++i) {
            if (!groups.conflates("q", std::to_string(i))) {
                groups.add("q", std::to_string(i), false);
                ++misses;
            }
        }
        return misses;
    };
    poll_each_group();
    const auto misses = poll_each_group();
    EXPECT_GE(misses, kGroups - CachePruner::kMaxSize);
    EXPECT_LT(misses, kGroups / 3);
}

TEST(QueueChurn, TheCachesLevelOffAndKeepWhatIsInUse) {
    constexpr int kQueues = 10'000;
    test::ManualClock clock;
    QueueConfigs configs;
    SeededGroups groups(clock);
    configs.learn("waits", {{0s, 0s, clock.now()}, 250ms});
    groups.add("busy", "g", false);
    for (int i = 0; i < kQueues; ++i) { // 600 new queues a minute
        clock.advance(100ms);
        configs.learn(std::to_string(i), {{0s, 0s, clock.now()}, 0s});
        groups.add(std::to_string(i), "g", false);
        ASSERT_TRUE(groups.conflates("busy", "g").has_value());
    }
    int cached_configs = 0;
    int cached_groups = 0;
    for (int i = 0; i < kQueues; ++i) {
        cached_configs += configs.known(std::to_string(i), clock.now(), 24h) ? 1 : 0;
        cached_groups += groups.conflates(std::to_string(i), "g") ? 1 : 0;
    }
    for (const int cached : {cached_configs, cached_groups}) {
        EXPECT_GE(cached, 600);
        EXPECT_LE(cached, 1210);
    }
    EXPECT_EQ(configs.min_pop_wait("waits"), 250ms);
}

// MW-2
TEST(QueueConfigs, TheTimeToFillABatchIsKnownHoweverOldAndZeroElsewhere) {
    QueueConfigs configs;
    EXPECT_EQ(configs.min_pop_wait("q"), 0s);
    configs.learn("q", {{0s, 0s, SteadyTime(1s)}, 250ms});
    EXPECT_EQ(configs.min_pop_wait("q"), 250ms);
    EXPECT_EQ(configs.min_pop_wait("other"), 0s);
    configs.learn("q", {{0s, 0s, SteadyTime(2s)}, 0s});
    EXPECT_EQ(configs.min_pop_wait("q"), 0s)
        << "and not the latch that says that some queue has one";
    configs.learn("q", {{0s, 0s, SteadyTime(3s)}, 100ms});
    configs.forget("q");
    EXPECT_EQ(configs.min_pop_wait("q"), 0s);
}

} // namespace
} // namespace queen::broker
