// Simulates live experiments: the test chooses the time and the work of every claim.
#include "simulated_brokers.hpp"

#include <gmock/gmock.h>

#include <random>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
using testing::MatchesRegex;
using Outcome = ExperimentVerdict::Outcome;
using Work = ArmWork;

constexpr WallTime kStart = SimulatedBrokers::kStart;
constexpr auto kPeriod = SimulatedBrokers::kPeriod;

Work work(double messages, double lag_seconds = 0.01, double calls_per_message = 1) {
    const double calls = messages * calls_per_message;
    return {messages, messages * lag_seconds, calls * 0.001, calls};
}

class Simulation {
public:
    explicit Simulation(const std::string& route = "/orders", const Criterion& criterion = {})
        : brokers(route, criterion), experiment(brokers.at(0)) {}

    /// Calls `serve(arm)` in the measured part of each period.
    template <class Serve>
    void run(int pairs, Serve serve) {
        for (int period = 0; period < 2 * pairs; ++period) {
            now += 20s;
            serve(brokers.arm_at(now));
            now += kPeriod - 20s;
            brokers.judge(now);
        }
    }
    void record(const std::string& group, const Work& done, std::chrono::seconds ago = 0s) {
        experiment.record({{"key", "tenant", "orders"}, group}, brokers.arm_at(now), done,
                          now - ago);
    }
    /// Records a claim in a keyed queue.
    void deliver(const Work& done, std::vector<Experiment::Deliveries::Part> parts) {
        experiment.record({{"key", "tenant", "orders"}, "g"}, brokers.arm_at(now), done, now,
                          {true, true, std::move(parts)});
    }
    ExperimentAnalysis analysis() { return brokers.analysis(now); }
    /// Also has the last pair, after which nothing more happens.
    const ExperimentTotals& final_totals() { return brokers.judge(now + 2 * kPeriod); }
    const GroupTotals& final_group() { return final_totals().groups.begin()->second; }

    SimulatedBrokers brokers;
    Experiment& experiment;
    WallTime now = kStart;
};

TEST(ExperimentSchedule, EachPairHasBothArmsInARandomOrderThatBrokersShare) {
    const Schedule one("/orders", kPeriod);
    const Schedule other_broker("/orders", kPeriod);
    const Schedule other_route("/audit", kPeriod);
    int b_first = 0, as_before = 0, as_other_route = 0;
    for (WallTime pair = kStart; pair < kStart + 1'000 * 2 * kPeriod; pair += 2 * kPeriod) {
        const std::size_t first = one.arm_at(pair);
        ASSERT_EQ(one.arm_at(pair + kPeriod - 1us), first);
        ASSERT_EQ(one.arm_at(pair + kPeriod), 1 - first);
        ASSERT_EQ(other_broker.arm_at(pair), first);
        b_first += first == 1;
        as_before += one.arm_at(pair - 2 * kPeriod) == first;
        as_other_route += other_route.arm_at(pair) == first;
    }
    for (const int count : {b_first, as_before, as_other_route}) {
        EXPECT_NEAR(count, 500, 60);
    }
}

TEST(ExperimentSchedule, APairIsCompleteOnlyAfterABatchThatFollowsTheNextPair) {
    for (const Nanoseconds period : {100ms, 700ms, 1'500ms, 2'000ms, 30'000ms}) {
        const Schedule schedule("/orders", period);
        for (WallTime now = kStart; now < kStart + 200s; now += 130ms) {
            const WallTime batch = schedule.last_batch(now);
            ASSERT_EQ(batch.time_since_epoch() % period, 0s);
            ASSERT_LT(now - batch, period + Schedule::kShortestBatch);
            const auto end_of_next = (schedule.last_complete_pair(now) + 2) * 2 * period;
            const auto stored = schedule.last_batch(now - Schedule::kGrace).time_since_epoch();
            ASSERT_LE(end_of_next, stored);
            ASSERT_GT(end_of_next + 2 * period, stored);
        }
    }
}

TEST(ExperimentSchedule, FollowsTheClockOfTheDatabaseButNotTheDelayOfAReading) {
    Experiment experiment("id", {Schedule("/orders", kPeriod)});
    const auto offset = [&] {
        return std::chrono::round<std::chrono::hours>(experiment.now() - SystemClock::wall());
    };
    experiment.set_clock(kStart + 9h, kStart, kStart + 10h);
    EXPECT_EQ(offset(), 0h);
    experiment.set_clock(kStart + 9h, kStart, kStart + 2h);
    EXPECT_EQ(offset(), 7h);
    experiment.set_clock(kStart - 3h, kStart, kStart + 2h);
    EXPECT_EQ(offset(), -3h);
}

TEST(ExperimentSamples, LeaveOutTheStartOfAPeriodTheFirstPairAndThoseThatAreStillOpen) {
    Simulation simulation;
    const auto serve = [&](std::size_t arm) {
        simulation.record("g", work(1e6), 11s); // 9 s into the period
        simulation.record("g", work(arm == 0 ? 100 : 300));
        simulation.experiment.record({{"key", "tenant", "orders"}, "g"}, 1 - arm, work(1e6),
                                     simulation.now); // a claim that outlasted its period
    };
    simulation.run(3, serve);
    const auto throughput = simulation.analysis().groups.at(0).totals->samples[0];
    EXPECT_EQ(throughput.size(), 1U);
    EXPECT_DOUBLE_EQ(throughput.mean(0), 5);
    EXPECT_DOUBLE_EQ(throughput.mean(1), 15);
    simulation.run(1, serve);
    EXPECT_EQ(simulation.analysis().verdict.text, "not enough data: 2 of at least 8 pairs");
}

TEST(ExperimentSamples, LeaveOutAndCountThePairsWithADeadArm) {
    Simulation simulation;
    const auto healthy = [&](std::size_t) { simulation.record("g", work(100)); };
    simulation.run(2, healthy);
    simulation.run(3, [&](std::size_t arm) {
        simulation.record("g", work(arm == 0 ? 1e6 : 1));
        simulation.experiment.leave_out(simulation.now);
    });
    simulation.run(2, healthy);
    const auto& throughput = simulation.final_group().samples[0];
    EXPECT_EQ(simulation.final_totals().omissions.pairs, 3);
    EXPECT_EQ(throughput.size(), 3U);
    EXPECT_DOUBLE_EQ(throughput.mean(0), 5);
    EXPECT_DOUBLE_EQ(throughput.mean(1), 5);
}

// The traffic has a daily cycle, a random walk and rare bursts. One group is draining a backlog.
// The reader checks after every pair, and believes the first winner.
TEST(ExperimentVerdicts, TheSameSourceInBothArmsRarelyWins) {
    int winners = 0;
    for (unsigned seed = 0; seed < 100; ++seed) {
        std::mt19937_64 random(seed);
        std::lognormal_distribution<double> noise(0, 0.3);
        Simulation simulation("/queue" + std::to_string(seed));
        double level = 1, backlog = 30, hours = seed;
        const auto serve = [&](std::size_t) {
            level *= std::pow(noise(random), 0.2);
            hours += 0.2;
            backlog *= 0.97;
            const double burst = random() % 40 == 0 ? 10 : 1;
            const double rate = 500 * level * burst * (1.2 + std::sin(hours));
            const auto arrivals = [&](double mean) {
                return std::poisson_distribution<int>(mean)(random);
            };
            simulation.record("live",
                              work(arrivals(rate), 0.01 * burst * noise(random), noise(random)));
            simulation.record("behind", work(arrivals(2'000), backlog, noise(random)));
            simulation.record("sparse", work(arrivals(1), 0.01 * noise(random), noise(random)));
        };
        bool won = false;
        for (int pair = 0; pair < 120 && !won; ++pair) {
            simulation.run(1, serve);
            const Outcome outcome = simulation.analysis().verdict.outcome;
            won = outcome != Outcome::no_difference && outcome != Outcome::not_enough_data;
        }
        winners += won;
    }
    RecordProperty("winners", winners);
    EXPECT_LE(winners, 10);
}

TEST(ExperimentVerdicts, ARealDifferenceIsFoundThroughNoise) {
    int found = 0, covered = 0;
    for (unsigned seed = 0; seed < 100; ++seed) {
        std::mt19937_64 random(seed);
        std::lognormal_distribution<double> noise(0, 0.15);
        Simulation simulation("/queue" + std::to_string(seed));
        simulation.run(30, [&](std::size_t arm) {
            simulation.record("g", work((arm == 0 ? 1'000 : 1'300) * noise(random)));
        });
        const GroupAnalysis group = simulation.analysis().groups.at(0);
        const Estimate ratio = group.differences[0].ratio.value();
        found += group.verdict.outcome == Outcome::b;
        covered += ratio.low < 1.3 && 1.3 < ratio.high;
    }
    EXPECT_GE(found, 90);
    EXPECT_GE(covered, 95);
}

TEST(ExperimentVerdicts, NoDifferenceNeedsNarrowIntervals) {
    std::mt19937_64 random(1);
    std::lognormal_distribution<double> noise(0, 0.4);
    Simulation simulation;
    const auto serve = [&](std::size_t) { simulation.record("g", work(100, noise(random))); };
    simulation.run(10, serve);
    EXPECT_EQ(simulation.analysis().verdict.text,
              "not enough data: the intervals are still too wide");
    simulation.run(300, serve);
    EXPECT_EQ(simulation.analysis().verdict.outcome, Outcome::no_difference);
    EXPECT_THAT(simulation.analysis().verdict.text,
                MatchesRegex("no difference larger than [12].%"));
}

TEST(ExperimentVerdicts, TheTimeToFinishDecidesOnlyIfTheUserChoseIt) {
    Simulation simulation;
    simulation.run(14, [&](std::size_t arm) {
        simulation.record("g", work(100));
        simulation.record("g", {.finished = 10, .finish_seconds = arm == 0 ? 12.0 : 4.0});
    });
    EXPECT_EQ(simulation.analysis().verdict.outcome, Outcome::no_difference);
    EXPECT_EQ(analyze(simulation.final_totals(), {"finish"}, {"cold", "warm"}).verdict.text,
              "warm is better: 3× lower mean time to finish");
}

TEST(ExperimentVerdicts, FewerClaimsDoNotWinWhileLagIsUndecidedUnlessTheUserChoseThem) {
    std::mt19937_64 random(1);
    std::lognormal_distribution<double> noise(0, 0.6);
    Simulation simulation;
    simulation.run(14, [&](std::size_t arm) {
        simulation.record("g", work(100, noise(random), arm == 0 ? 1 : 3));
    });
    EXPECT_THAT(simulation.analysis().verdict.text, HasSubstr("mean delivery lag is undecided"));
    EXPECT_EQ(analyze(simulation.final_totals(), {"calls"}, {"old", "new"}).verdict.outcome,
              Outcome::a);
}

TEST(ExperimentCustomers, EachKeyAndArmHasItsOwnSums) {
    Simulation simulation;
    simulation.run(2, [&](std::size_t arm) {
        simulation.deliver(work(100),
                           {{"cust-1", 90, simulation.now - 100ms},
                            {"cust-2", 10, simulation.now - (arm == 0 ? 500ms : 100ms)}});
    });
    const auto customers = simulation.final_group().customers;
    EXPECT_EQ(customers.at("cust-1")[1].messages, 180);
    EXPECT_EQ(customers.at("cust-2")[0].lag_seconds, 10);
    EXPECT_EQ(customers.at("cust-2")[1].lag_seconds, 2);
    EXPECT_NEAR(customers.at("cust-2")[0].waits.milliseconds(0.95), 500, 5);
}

TEST(ExperimentCustomers, AJobThatStillWaitsCountsAgainstTheArmThatLeftIt) {
    Simulation simulation;
    std::vector<Experiment::Deliveries::Part> left;
    simulation.run(20, [&](std::size_t arm) {
        left.insert(left.end(),
                    {{"small-1", 1, simulation.now - 10ms}, {"small-2", 1, simulation.now - 10ms}});
        simulation.deliver(work(100), {{"flood", 98, simulation.now - 1s}});
        if (arm == 1) {
            simulation.deliver({}, std::exchange(left, {}));
        }
    });
    EXPECT_THAT(simulation.analysis().verdict.text,
                MatchesRegex("new is better: .*× lower p95 wait of the median customer"));
}

TEST(ExperimentVerdicts, ThroughputAgainstWaitsIsATradeOff) {
    Simulation simulation;
    for (int pair = 0; pair < 20; ++pair) {
        simulation.run(1, [&](std::size_t arm) {
            const WallTime stored = simulation.now - (arm == 0 ? 800ms : 50ms);
            simulation.deliver(work(arm == 0 ? 300 : 100), {{"a", 1, stored}, {"b", 1, stored}});
        });
        ASSERT_NE(simulation.analysis().verdict.outcome, Outcome::a) << pair;
    }
    EXPECT_EQ(simulation.analysis().verdict.outcome, Outcome::mixed);
    EXPECT_THAT(
        simulation.analysis().verdict.text,
        MatchesRegex(
            "a trade-off: new has 16.* lower p95 wait.*, and old has 3× higher throughput"));
}

TEST(ExperimentVerdicts, TheWaitOfOnePrefixCanDecide) {
    const auto verdict_by = [](const Criterion& criterion) {
        Simulation simulation("/orders", criterion);
        simulation.run(20, [&](std::size_t arm) {
            simulation.deliver(work(100), {{"gold/a", 1, simulation.now - (arm == 0 ? 2s : 1s)},
                                           {"free/a", 1, simulation.now - 3s},
                                           {"free/b", 1, simulation.now - 3s}});
        });
        return simulation.analysis().verdict.text;
    };
    EXPECT_THAT(verdict_by({}), HasSubstr("no difference"));
    EXPECT_THAT(verdict_by({"wait", "gold/*"}),
                MatchesRegex("new is better: .* p95 wait of the median customer in gold/\\*"));
    EXPECT_THAT(verdict_by({"wait", "free/b"}), HasSubstr("no difference"));
    EXPECT_THAT(verdict_by({"wait", "gold"}), HasSubstr("most pairs have no wait of gold"));
}

TEST(ExperimentVerdicts, EqualArmsUnderABacklogHaveNoDifference) {
    Simulation simulation;
    simulation.run(20, [&](std::size_t) {
        simulation.deliver(work(100, 300),
                           {{"a", 50, simulation.now - 5min}, {"b", 50, simulation.now - 5min}});
    });
    EXPECT_EQ(simulation.analysis().verdict.outcome, Outcome::no_difference);
}

TEST(ExperimentVerdicts, EachGroupGetsItsOwnAndItNamesTheLosses) {
    Simulation simulation;
    simulation.run(20, [&](std::size_t arm) {
        simulation.record("a", arm == 0 ? work(100, 0.28) : work(100, 0.01, 1.2));
        simulation.record("b", work(100, 30));
        simulation.record("c", work(arm == 0 ? 100 : 0));
    });
    const ExperimentAnalysis analysis = simulation.analysis();
    EXPECT_EQ(analysis.groups.at(0).verdict.text,
              "new is better: 28× lower mean delivery lag, but 20% higher claim time per message "
              "and 20% higher claims and probes per message");
    EXPECT_THAT(analysis.groups.at(2).verdict.text,
                HasSubstr("old is better: 200× higher throughput"));
    EXPECT_EQ(analysis.verdict.outcome, Outcome::mixed);
    EXPECT_EQ(analysis.verdict.text,
              "old is better for 1 of 3 groups; new is better for 1; no difference for 1");
}

TEST(ExperimentSamples, ShortLivedGroupsMakeRoomForOthers) {
    Simulation simulation;
    for (std::size_t i = 0; i <= kMaxExperimentGroups; ++i) {
        simulation.record("temporary" + std::to_string(i), work(1));
    }
    simulation.run(2, [](std::size_t) {});
    const auto full = simulation.brokers.judge(simulation.now);
    EXPECT_EQ(full.groups.size(), kMaxExperimentGroups);
    EXPECT_TRUE(full.omissions.groups);
    simulation.run(4, [&](std::size_t) { simulation.record("lasting", work(1)); });
    const auto later = simulation.analysis();
    ASSERT_EQ(later.groups.size(), 1U);
    EXPECT_EQ(std::get<2>(later.groups[0].key), "lasting");
}

TEST(ExperimentVerdicts, ThroughputDecidesNothingWhileABrokerDoesNotReport) {
    Simulation simulation;
    const auto serve = [&](std::size_t arm) { simulation.record("g", work(arm == 0 ? 300 : 100)); };
    simulation.brokers.has_all_brokers = false;
    simulation.run(20, serve);
    EXPECT_THAT(
        simulation.analysis().verdict.text,
        MatchesRegex("no difference.*; throughput is not compared, because a live broker.*"));
    simulation.brokers.has_all_brokers = true;
    simulation.run(1, serve);
    EXPECT_EQ(simulation.analysis().verdict.outcome, Outcome::not_enough_data);
    simulation.run(20, serve);
    EXPECT_EQ(simulation.analysis().verdict.text, "old is better: 3× higher throughput");
    simulation.brokers.has_all_brokers = false;
    EXPECT_EQ(simulation.analysis().verdict.outcome, Outcome::no_difference);
}

// The first broker sees one prefix only, so on its own it would take each partition for a customer.
TEST(ExperimentCustomers, BrokersAgreeOnWhatACustomerIs) {
    SimulatedBrokers brokers("/orders", {}, 2);
    WallTime now = kStart + 20s;
    for (int period = 0; period < 12; ++period, now += kPeriod) {
        for (const auto& [broker, partition] : {std::pair(0U, "a-1"), std::pair(1U, "b-1")}) {
            brokers.at(broker).record({{"key", "tenant", "orders"}, "g"}, brokers.arm_at(now),
                                      work(1), now, {false, true, {{partition, 1, now - 1s}}});
        }
        brokers.judge(now);
    }
    EXPECT_THAT(brokers.judge(now).groups.begin()->second.customers,
                testing::ElementsAre(testing::Key("a"), testing::Key("b")));
}

// Brokers of different releases read each other's rows.
TEST(ExperimentFormat, StaysTheSame) {
    Simulation simulation("/orders", {.targets = {{"p95=5s", "*", 0.95, 5'000}}});
    const auto serve = [&](std::size_t arm) {
        simulation.deliver(work(2, 0.5), {{"acme", 2, simulation.now - (arm == 0 ? 1s : 8s)}});
    };
    simulation.run(2, serve);
    EXPECT_EQ(json::to_text(simulation.final_totals().groups),
              R"([[["tenant","orders","g"],[true,1,0,[[1,[0.1,0.1],[0.010000000000000002,)"
              R"(0.010000000000000002],0.010000000000000002],[0,[0,0],[0,0],0],[1,[500,500],)"
              R"([250000,250000],250000],[1,[1,1],[1,1],1],[1,[1,1],[1,1],1],[0,[0,0],[0,0],)"
              R"(0]],["",false,true,true],[["acme",[[4,4,[[[1382,4]],4]],[4,32,[[[1589,4]],)"
              R"(4]]]]],[[["acme",[[0,[[4,0],[4,4]],[0,2]]]]],1],[0,""]]]])");
    simulation.now += 20s;
    serve(simulation.brokers.arm_at(simulation.now));
    EXPECT_EQ(json::to_text(simulation.experiment.take_counts().begin()->second.groups),
              R"([[["tenant","orders","g"],[true,[[2,1,0.002,2,0,0],[0,0,0,0,0,0]],["",false,)"
              R"(true,true],[["acme",[[2,2,[[[1382,2]],2]],[0,0,[[],0]]]]],[[["acme",[[[1382,)"
              R"(2]],2]]],[]],[["acme",[[0,[[2,0],[0,0]]]]]],[0,""]]]])");
}

} // namespace
} // namespace queen::broker
