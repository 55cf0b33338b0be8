// Simulates experiments with targets, and asks the guard after every pair of periods.
#include "broker/experiments/guard.hpp"
#include "simulated_brokers.hpp"

#include <gmock/gmock.h>

#include <cstdlib>
#include <deque>
#include <print>
#include <random>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

constexpr WallTime kFirstPair = SimulatedBrokers::kStart;
constexpr auto kTurn = SimulatedBrokers::kPeriod;

Criterion with_targets(std::string_view list) {
    return {.targets = settings::parse_wait_targets(list).value_or(Criterion().targets)};
}

void claim(Experiment& experiment, std::string_view key, WallTime stored, WallTime now,
           std::uint32_t jobs = 1) {
    experiment.record({{"key", "tenant", "exports"}, "g"}, experiment.design().schedule.arm_at(now),
                      {1.0 * jobs, 0.01 * jobs, 0.001 * jobs, 1.0 * jobs}, now,
                      {true, true, {{key, jobs, stored}}});
}

/// The test chooses the waits of the jobs in each period.
class Targets : public testing::Test {
protected:
    template <class Serve>
    void run(int pairs, Serve serve) {
        for (int period = 0; period < 2 * pairs; ++period, start_ += kTurn) {
            brokers_->judge(start_);
            serve(brokers_->arm_at(start_));
        }
    }
    void job(std::string_view key, std::chrono::seconds wait, std::uint32_t jobs = 1,
             std::chrono::seconds stored = 12s) {
        claim(brokers_->at(0), key, start_ + stored, start_ + stored + wait, jobs);
    }
    GroupAnalysis group() { return brokers_->analysis(start_).groups.at(0); }
    ExperimentVerdict verdict() { return brokers_->analysis(start_).verdict; }
    std::string harm() {
        return find_harm(brokers_->analysis(start_)).value_or(ExperimentStop()).reason;
    }
    void use(const Criterion& criterion) {
        brokers_ = std::make_unique<SimulatedBrokers>("route", criterion);
    }

    WallTime start_ = kFirstPair;
    std::unique_ptr<SimulatedBrokers> brokers_ =
        std::make_unique<SimulatedBrokers>("route", with_targets("gold/*:p95=5s"));
};

TEST_F(Targets, OneStarvedCustomerOutweighsABetterMedian) {
    run(12, [&](std::size_t arm) {
        job("gold/acme", arm == 0 ? 4s : 1s);
        job("gold/globex", arm == 0 ? 4s : 1s);
        job("gold/initech", arm == 0 ? 4s : 9s);
        job("free/hooli", arm == 0 ? 4s : 9s);
    });
    const std::string missed = "new misses gold/*:p95=5s for gold/initech (100% of its jobs are "
                               "late, against 0%)";
    EXPECT_EQ(verdict().outcome, ExperimentVerdict::Outcome::a);
    EXPECT_EQ(verdict().text, "old is better: " + missed);
    EXPECT_EQ(harm(), missed);
    EXPECT_EQ(group().totals->tally.customers(), 3U);
}

TEST_F(Targets, TheVerdictNamesTheWorstCustomerAndTheResultsListAll) {
    run(14, [&](std::size_t arm) {
        job("gold/acme", 1s);
        job("gold/acme", arm == 0 ? 9s : 1s);
        job("gold/globex", arm == 0 ? 9s : 1s);
    });
    EXPECT_EQ(verdict().text, "new is better: old misses gold/*:p95=5s for gold/globex (100% of "
                              "its jobs are late, against 0%), and is worse for 1 more customer");
    EXPECT_EQ(group().worse.at(1).customer, "gold/acme");
    EXPECT_EQ(harm(), "");
}

TEST_F(Targets, TheOutcomeIsMixedIfEachArmIsWorseForSomeone) {
    run(14, [&](std::size_t arm) {
        job("gold/acme", arm == 0 ? 9s : 1s);
        job("gold/globex", arm == 0 ? 1s : 9s);
    });
    EXPECT_EQ(verdict().outcome, ExperimentVerdict::Outcome::mixed);
    EXPECT_THAT(harm(), HasSubstr("gold/globex"));
}

TEST_F(Targets, ALowerThroughputMakesTheWinATradeOffAndStopsArmB) {
    run(19, [&](std::size_t arm) {
        job("gold/acme", arm == 0 ? 9s : 1s);
        job("free/hooli", 1s, arm == 0 ? 200 : 100);
    });
    EXPECT_EQ(verdict().outcome, ExperimentVerdict::Outcome::mixed);
    EXPECT_THAT(harm(), testing::MatchesRegex("old has .* higher throughput"));
    brokers_->has_all_brokers = false;
    EXPECT_EQ(harm(), "") << "the pops may only have moved";
}

TEST_F(Targets, TheWaitDecidesNothingWhileEveryTargetIsMet) {
    run(14, [&](std::size_t arm) {
        job("gold/acme", arm == 0 ? 4s : 1s);
        job("gold/globex", arm == 0 ? 4s : 1s);
        job("gold/initech", 1s, 19);
        job("gold/initech", arm == 0 ? 1s : 9s); // exactly 5% may be late
    });
    EXPECT_EQ(verdict().outcome, ExperimentVerdict::Outcome::no_difference);
    EXPECT_THAT(verdict().text, testing::EndsWith("; both arms meet every target"));
}

TEST_F(Targets, AMissedTargetIsReportedBeforeTheEvidenceIsEnough) {
    run(3, [&](std::size_t arm) {
        job("gold/acme", 1s);
        job("gold/globex", 9s);
        job("gold/initech", arm == 0 ? 1s : 9s, 4);
    });
    EXPECT_EQ(verdict().text,
              "not enough data: new misses gold/*:p95=5s for gold/initech (8 of 8 jobs are late "
              "with new, and 0 of 8 with old), and 1 more target is missed, but the evidence is "
              "not yet enough to call an arm worse");
    EXPECT_TRUE(group().undecided.at(1).by_both);
    EXPECT_EQ(harm(), "");
}

TEST_F(Targets, AJobThatOutlastsItsPairCountsForNeitherArmAndIsNotHidden) {
    run(2, [](std::size_t) {});
    run(12, [&](std::size_t) {
        job("gold/acme", 1s);
        job("gold/slow", 130s, 1, -118s);
        job("free/slow", 130s, 1, -118s);
    });
    EXPECT_THAT(verdict().text, HasSubstr("count for neither arm: 22, such as those of gold/slow"));
    EXPECT_THAT(verdict().text, testing::Not(HasSubstr("meet every target")));
}

TEST_F(Targets, AJobCountsOnlyIfItsPeriodLeftItTheTimeToBeLate) {
    run(12, [&](std::size_t arm) {
        job("gold/early", arm == 0 ? 1s : 9s, 1, 9s);
        job("gold/late", 1s, 1, 26s);
    });
    EXPECT_EQ(group().totals->tally.customers(), 0U);
    EXPECT_THAT(verdict().text, HasSubstr("no job has counted for gold/*:p95=5s"));
}

TEST_F(Targets, AKeyGetsItsMostExactTarget) {
    use(with_targets("p95=2s,free/*:p95=10s"));
    run(14, [&](std::size_t arm) {
        job("free/hooli", arm == 0 ? 1s : 9s);
        job("acme", arm == 0 ? 1s : 3s);
    });
    const auto worse = group().worse;
    ASSERT_EQ(worse.size(), 1U);
    EXPECT_EQ(worse[0].customer + " " + worse[0].target, "acme p95=2s");
}

TEST_F(Targets, TenThousandCustomersAreJudgedAndTheResultsSayIfThereAreMore) {
    run(1, [&](std::size_t) {
        for (std::size_t i = 0; i < kMaxJudgedCustomers; ++i) {
            job("gold/" + std::to_string(i), 1s);
        }
    });
    run(1, [](std::size_t) {});
    EXPECT_FALSE(brokers_->judge(start_).omissions.customers);
    run(12, [&](std::size_t arm) {
        job("gold/9999", arm == 0 ? 1s : 9s);
        job("gold/one more", arm == 0 ? 1s : 9s);
    });
    EXPECT_TRUE(brokers_->judge(start_).omissions.customers);
    EXPECT_THAT(harm(), testing::EndsWith("gold/9999 (91.7% of its jobs are late, against 0%)"));
}

struct Traffic {
    std::size_t customers;
    bool b_starves_the_first;
    double jobs_of_the_first = 15; ///< in a period
    std::size_t brokers = 3;
};

/// Ten slots at a load of 60%, in which the customers take turns. Their rates follow Zipf's law,
/// apart from the first. Every other customer is gold. A flood comes every two minutes, and all
/// workers pause every ten. Three brokers get 80%, 15% and 5% of the claims.
class GuardedQueue {
public:
    GuardedQueue(const Traffic& traffic, unsigned seed)
        : traffic_(traffic), random_(seed), waiting_(traffic.customers),
          brokers_("route " + std::to_string(seed), with_targets("gold/*:p95=5s"),
                   traffic.brokers) {
        brokers_.uses_stored_form = false;
        std::vector<double> rates{0};
        for (std::size_t i = 0; i < traffic.customers; ++i) {
            keys_.push_back((i % 2 == 0 ? "gold/" : "free/") + std::to_string(i));
            rates.push_back(1 / static_cast<double>(i + 1));
        }
        rates.pop_back();
        others_ = {rates.begin(), rates.end()};
    }

    /// @return the pairs after which the guard stops arm b; more than `limit` if it does not
    int pairs_until_stop(int limit) {
        for (int pair = 1; pair <= limit; ++pair) {
            for (const WallTime end = now_ + 2 * kTurn; now_ < end; now_ += kTick) {
                arrive();
                serve();
            }
            if (find_harm(brokers_.analysis(now_))) {
                return pair;
            }
        }
        return limit + 1;
    }

private:
    static constexpr auto kTick = 250ms;

    bool happens(std::chrono::duration<double> every) {
        return std::bernoulli_distribution(kTick / every)(random_);
    }
    void push(std::size_t customer, std::size_t jobs) {
        if (waiting_[customer].empty()) {
            turns_.push_back(customer);
        }
        waiting_[customer].insert(waiting_[customer].end(), jobs, now_);
    }
    void arrive() {
        for (int jobs = arrivals_(random_); jobs > 0; --jobs) {
            push(others_(random_), 1);
        }
        if (happens(kTurn / traffic_.jobs_of_the_first)) {
            push(0, 1);
        }
        if (happens(2min)) {
            push(1 + random_() % (keys_.size() - 1), 100);
        }
        paused_until_ = happens(10min) ? now_ + 10s : paused_until_;
    }
    void serve() {
        const bool starving = traffic_.b_starves_the_first && brokers_.arm_at(now_) == 1;
        for (WallTime& free_at : slots_) {
            const auto turn = std::ranges::find_if(
                turns_, [&](std::size_t each) { return each > 0 || !starving; });
            if (turn == turns_.end() || std::max(free_at, paused_until_) > now_) {
                continue;
            }
            const std::size_t customer = *turn;
            turns_.erase(turn);
            claim(brokers_.at(shares_(random_) % traffic_.brokers), keys_[customer],
                  waiting_[customer].front(), now_);
            waiting_[customer].pop_front();
            if (!waiting_[customer].empty()) {
                turns_.push_back(customer);
            }
            free_at = now_ - kTick / 2 + std::chrono::milliseconds(std::llround(work_ms_(random_)));
        }
    }

    Traffic traffic_;
    std::mt19937_64 random_;
    std::discrete_distribution<std::size_t> shares_{80, 15, 5};
    std::poisson_distribution<int> arrivals_{5.5 / 4};
    std::exponential_distribution<double> work_ms_{1e-3};
    std::discrete_distribution<std::size_t> others_;
    std::vector<std::string> keys_;
    std::vector<std::deque<WallTime>> waiting_;
    std::deque<std::size_t> turns_;
    std::array<WallTime, 10> slots_{};
    SimulatedBrokers brokers_;
    WallTime now_ = kFirstPair, paused_until_{};
};

TEST(Guard, RarelyStopsEqualArms) {
    const char* const wanted = std::getenv("QUEEN_GUARD_RUNS");
    const auto runs = static_cast<unsigned>(wanted != nullptr ? std::stoul(wanted) : 3);
    int stops = 0;
    for (const std::size_t customers : {6U, 200U, 2'000U}) {
        for (unsigned seed = 0; seed < runs; ++seed) {
            stops += GuardedQueue({customers, false}, seed).pairs_until_stop(240) <= 240 ? 1 : 0;
        }
    }
    RecordProperty("stops", stops);
    EXPECT_LE(stops, 0.02 * 3 * runs);
}

TEST(Guard, SoonStopsAnArmThatStarvesOneGoldCustomerOfAHundred) {
    std::vector<int> pairs;
    for (unsigned seed = 0; seed < 21; ++seed) {
        pairs.push_back(GuardedQueue({200, true}, seed).pairs_until_stop(60));
        EXPECT_EQ(pairs.back(), GuardedQueue({200, true, 15, 1}, seed).pairs_until_stop(60))
            << "with one broker";
    }
    std::ranges::sort(pairs);
    RecordProperty("median", pairs[10]);
    EXPECT_LE(pairs[10], 15);
    EXPECT_LE(pairs.back(), 60);
}

// Prints the table in docs/strategies/routing.md. It is disabled because it only measures.
TEST(Guard, DISABLED_PairsUntilAStop) {
    for (const double jobs : {0.3, 1.0, 3.0, 10.0, 30.0}) {
        for (const std::size_t customers : {6U, 200U, 2'000U}) {
            std::vector<int> pairs;
            pairs.reserve(50);
            for (unsigned seed = 0; seed < 50; ++seed) {
                pairs.push_back(GuardedQueue({customers, true, jobs}, seed).pairs_until_stop(500));
            }
            std::ranges::sort(pairs);
            EXPECT_LE(pairs[25], 500);
            std::println("{} jobs in a period, {} customers: median {}, p90 {}", jobs, customers,
                         pairs[25], pairs[44]);
        }
    }
}

} // namespace
} // namespace queen::broker
