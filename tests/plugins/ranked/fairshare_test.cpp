// The shares and the affinity of fairshare.so.
#include "ideal_scheduler.hpp"
#include "simulated_traffic.hpp"

namespace queen::test {
namespace {

class FairShare : public SimulatedTraffic {
protected:
    FairShare() : SimulatedTraffic("fairshare") {}
};

TEST_F(FairShare, ANewKeyWithLongJobsGetsItsShareOfTheSlots) {
    add_jobs(add_key(), 5'000, 50ms);
    add_jobs(add_key(), 30, 60s, 3s);
    EXPECT_NEAR(slots_of(1, 5s, 30s), 5, 0.01);
}

TEST_F(FairShare, TheShareOfTheSlotsFollowsTheWeightsAndIsRoundedUp) {
    add_jobs(add_key(3), 7'000, 50ms);
    add_jobs(add_key(), 30, 60s, 3s);
    EXPECT_NEAR(slots_of(1, 5s, 30s), 3, 0.01);
}

TEST_F(FairShare, ANewKeyGetsTheSlotsThatNoOtherCanUse) {
    scenario.rules.overrides["key-0"].running = 2;
    add_jobs(add_key(), 5'000, 50ms);
    add_jobs(add_key(), 30, 60s, 3s);
    EXPECT_GE(slots_of(1, 5s, 30s), 7.99);
}

TEST_F(FairShare, APriorityGoesBeyondTheShareOfTheSlots) {
    add_jobs(add_key(), 5'000, 50ms);
    add_jobs(add_key(), 30, 60s, 3s, 1);
    EXPECT_NEAR(slots_of(1, 5s, 30s), 10, 0.01);
}

TEST_F(FairShare, ShortAndLongJobsKeepSharingTheTime) {
    add_jobs(add_key(), 20'000, 50ms);
    add_jobs(add_key(), 100, 20s);
    EXPECT_NEAR(slots_of(1, 0s, 120s), 5, 0.5);
}

class HeavyKey : public FairShare, public testing::WithParamInterface<bool> {};

TEST_P(HeavyKey, GetsAQuarterBesideThreeTimesItsWeightInKeys) {
    const bool arrives_first = GetParam();
    add_jobs(add_key(1'000), 2'000, 1s, arrives_first ? 0s : 10s);
    for (int i = 0; i < 3'000; ++i) {
        add_jobs(add_key(), 3, 1s, arrives_first ? 10s : 0s);
    }
    EXPECT_NEAR(slots_of(0, 11s, 31s), 2.5, 0.4);
    EXPECT_NEAR(slots_of(0, 31s, 500s), 2.5, 0.4);
}

INSTANTIATE_TEST_SUITE_P(ArrivesFirst, HeavyKey, testing::Bool());

class Affinity : public FairShare {
protected:
    Affinity() {
        scenario.source.options["affinity"] = "200ms";
        scenario.workers = {.slots = 12, .processes = 3};
    }
};

TEST_F(Affinity, MostJobsRunWhereTheirKeyLastRan) {
    for (int i = 0; i < 30; ++i) {
        add_key();
    }
    for (int i = 0; i < 3'600; ++i) { // a load of 60%
        add_jobs(static_cast<std::uint32_t>(random() % 30), 1, 200ms, nanoseconds(uniform(0, 100)));
    }
    const auto times = run_until(110s);
    std::vector<std::int64_t> last(names.size(), -1);
    int kept = 0;
    for (std::size_t i = 0; i < times.size(); ++i) {
        kept +=
            std::exchange(last[traffic.jobs[i].key], times[i].worker) == times[i].worker ? 1 : 0;
    }
    EXPECT_GT(kept, 0.85 * 3'600);
}

TEST_F(Affinity, AJobGoesToAnyWorkerAfterTheWait) {
    add_jobs(add_key(), 4, 60s);
    add_jobs(0, 1, 1s, 10s);
    const auto times = run_until(20s);
    EXPECT_NE(times[4].worker, times[0].worker);
    EXPECT_NEAR(Seconds(times[4].started).count(), 10.2, 0.01);
}

TEST_F(Affinity, SharesStillHold) {
    add_jobs(add_key(3), 3'000, 200ms);
    add_jobs(add_key(), 3'000, 100ms);
    EXPECT_NEAR(slots_of(0, 1s, 40s), 9, 0.3);
}

/// Checks the bound that plugins/fairshare/README.md states.
class RandomTraffic : public FairShare, public testing::WithParamInterface<int> {
protected:
    void draw_workers() {
        scenario.workers.slots = std::llround(log_uniform(1, 50));
        scenario.workers.processes = std::llround(log_uniform(1, 5));
        scenario.workers.round_trip = 10us;
        if (random() % 3 == 0) {
            scenario.rules.limit.running = 1'000; // workers do not prefetch under a limit
        }
        // These two serve starving keys ahead of their shares.
        scenario.guarded = false;
        scenario.source.options["max_wait"] = "24h";
    }

    /// Most keys bring more jobs than their share can run, in up to three bursts.
    void draw_keys(double shortest, double longest, double horizon) {
        constexpr double kMostJobs = 15'000;
        const auto keys = std::llround(log_uniform(2, 10'000));
        const auto weighted = std::llround(log_uniform(1, static_cast<double>(keys)));
        double total_weight = 0;
        for (std::int64_t i = 0; i < keys; ++i) {
            const auto weight = i < weighted ? std::llround(log_uniform(1, 1'000)) : 1;
            add_key(weight);
            total_weight += static_cast<double>(weight);
        }
        const double capacity = horizon * static_cast<double>(scenario.workers.slots);
        for (std::uint32_t key = 0; key < keys; ++key) {
            const double duration = log_uniform(shortest, longest);
            const double share =
                static_cast<double>(scenario.rules.weight_of(names[key])) / total_weight;
            for (auto bursts = 1 + random() % 3; bursts > 0; --bursts) {
                const double jobs =
                    share * std::min(uniform(0.2, 2) * capacity / duration, kMostJobs);
                add_jobs(key, 1 + static_cast<int>(jobs), nanoseconds(duration),
                         nanoseconds(std::max(uniform(-horizon / 2, horizon / 2), 0.0)));
            }
        }
    }
};

TEST_P(RandomTraffic, NoKeyFallsFarBehindAnIdealScheduler) {
    random.seed(static_cast<unsigned>(GetParam()));
    const double longest = log_uniform(0.002, 600);
    const double shortest =
        std::max(longest / log_uniform(1, random() % 4 == 0 ? 600'000 : 100), 0.001);
    const double period = std::max(1.2 * longest, 0.1);
    const double horizon = 100 * period;
    draw_workers();
    draw_keys(shortest, longest, horizon);

    const auto actual = run_until(nanoseconds(horizon));
    const auto ideal = IdealScheduler(scenario, traffic).run();
    for (int tenth = 1; tenth <= 10; ++tenth) {
        const double until = horizon * tenth / 10;
        const auto got = worked(actual, 0s, nanoseconds(until));
        const auto due = worked(ideal, 0s, nanoseconds(until));
        for (std::size_t key = 0; key < names.size(); ++key) {
            const double slots = due[key] / until;
            ASSERT_GE(got[key], 0.9 * due[key] - 10 * period * (slots + 1))
                << names[key] << " after " << until << " s";
        }
    }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomTraffic, testing::Range(0, 20));
// Crowds with mixed durations behind a heavy key, and slots that are all busy for minutes.
INSTANTIATE_TEST_SUITE_P(HardSeeds, RandomTraffic, testing::Values(147, 154, 161, 162, 167, 185));

} // namespace
} // namespace queen::test
