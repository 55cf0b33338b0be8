// How each shipped source divides the workers among keys that all have work.
#include "simulation/simulated_workers.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <list>

namespace queen::test {
namespace {

using namespace std::chrono_literals;

constexpr int kGoldWeight = 4;

enum class Promise { weights, equal_turns, no_starvation };

struct Strategy {
    std::string name, source, options;
    Promise promise;

    friend std::ostream& operator<<(std::ostream& out, const Strategy& strategy) {
        return out << strategy.name;
    }
};

std::vector<Strategy> strategies() {
    return {
        {"default", "", "", Promise::weights},
        {"hotlist", "hotlist", "", Promise::equal_turns},
        {"sqlscan", "sqlscan", "", Promise::equal_turns},
        {"fair", "ranked", "order: fair, weights: [gold=4]", Promise::weights},
        {"running", "ranked", "order: running", Promise::equal_turns},
        {"limits", "limits", "", Promise::equal_turns},
        {"oldest", "ranked", "order: oldest", Promise::no_starvation},
        {"backlog", "ranked", "order: backlog", Promise::no_starvation},
        {"sticky", "sticky", "", Promise::no_starvation},
    };
}

struct Load {
    int workers, batch, keys;
    std::string limit; ///< queue options, each after a comma
};

std::vector<Load> loads() {
    std::vector<Load> all;
    for (const auto& [workers, batch] : {std::pair{4, 1}, std::pair{2, 10}}) {
        const int slots = workers * batch;
        for (const int keys : {3, slots + 1}) {
            all.push_back({workers, batch, keys, ""});
            all.push_back(
                {workers, batch, keys, R"(,"maxRunning":)" + std::to_string(slots * 3 / 4)});
            all.push_back(
                {workers, batch, keys, R"(,"rate":")" + std::to_string(slots * 5) + R"(/s")"});
        }
    }
    return all;
}

std::string key_name(int index) {
    return index == 0 ? "gold" : "k" + std::to_string(index);
}

class Fairness : public testing::TestWithParam<std::tuple<Strategy, Topology>> {
protected:
    explicit Fairness(const std::string& settings = {})
        : cluster({std::get<1>(GetParam()), strategy.source, strategy.options, settings}) {}

    SimulatedQueue& keyed_queue(const std::string& options) {
        SimulatedQueue& queue = queues.emplace_back("q" + std::to_string(queues.size()));
        cluster.call(
            queue.configure(0, R"("ordering":"none","keyed":true,"weights":{"go*":4})" + options));
        return queue;
    }

    /// Runs until the workers have started their jobs.
    const SimulatedWorkers& work(const SimulatedQueue& queue, SimulatedWorkers::Options options) {
        const SimulatedWorkers& started = workers.emplace_back(cluster, queue, std::move(options));
        for (const auto end = cluster.now() + 1h; !started.done() && cluster.now() < end;) {
            cluster.run_for(1s);
        }
        EXPECT_TRUE(started.done());
        return started;
    }

    void expect_promised_shares(const Load& load, std::chrono::milliseconds duration) {
        SCOPED_TRACE("batch " + std::to_string(load.batch) + ", " + std::to_string(load.keys) +
                     " keys" + load.limit);
        const int gold = strategy.promise == Promise::weights ? kGoldWeight : 1;
        const int total_weight = load.keys - 1 + gold;
        // A source learns the weights from its first claims.
        const int warm_up = 2 * load.workers * load.batch;
        // Each broker may be a turn or two ahead with a key, which must be well below a tenth.
        const int turns = strategy.promise == Promise::no_starvation ? 10
                          : cluster.brokers() == 1                   ? 30
                                                                     : 70;
        const int jobs = warm_up + std::max(turns * total_weight, 20 * load.batch);
        SimulatedWorkers::Options options{load.workers, load.batch, static_cast<std::size_t>(jobs)};
        SimulatedQueue& queue = keyed_queue(load.limit);
        for (int key = 0; key < load.keys; ++key) {
            cluster.call(queue.push(0, key_name(key), jobs));
            options.durations[key_name(key)] = duration;
        }
        const SimulatedWorkers& done = work(queue, options);
        for (int key = 0; key < load.keys; ++key) {
            if (strategy.promise == Promise::no_starvation) {
                ASSERT_GT(done.share_of(key_name(key)), 0) << key_name(key);
            } else {
                const double due = static_cast<double>(key == 0 ? gold : 1) / total_weight;
                ASSERT_NEAR(done.share_of(key_name(key), warm_up), due, due / 10) << key_name(key);
            }
        }
    }

    const Strategy strategy = std::get<0>(GetParam());
    std::list<SimulatedQueue> queues;
    std::list<SimulatedWorkers> workers;
    SimulatedCluster cluster;
};

/// Where only starvation matters, its limit is short, so that a few seconds show it.
class FairnessUnderLoads : public Fairness {
protected:
    FairnessUnderLoads()
        : Fairness(std::get<0>(GetParam()).promise == Promise::no_starvation
                       ? "pop: {starvation_limit: 1s}\n"
                       : "") {}
};

TEST_P(FairnessUnderLoads, KeysGetTheirShares) {
    for (const Load& load : loads()) {
        expect_promised_shares(load, strategy.promise == Promise::no_starvation ? 1s : 100ms);
    }
}

TEST_P(Fairness, SharesOutlastTheStarvationLimit) {
    expect_promised_shares({4, 1, 5, R"(,"maxRunning":2)"},
                           strategy.promise == Promise::no_starvation ? 6s : 2s);
    EXPECT_GT(cluster.now(), 2min);
}

TEST_P(Fairness, UrgentJobsUnderALimitLeaveOverdueKeysSomeStarts) {
    constexpr int kJobs = 120;
    SimulatedQueue& queue = keyed_queue(R"(,"maxRunning":1)");
    cluster.call(queue.push(0, "urgent", kJobs, R"(,"priority":3)"));
    for (int key = 1; key <= 3; ++key) {
        cluster.call(queue.push(0, key_name(key), kJobs));
    }
    const auto& done = work(queue, {2, 1, kJobs, {{"urgent", 1s}}});
    for (int key = 1; key <= 3; ++key) {
        EXPECT_GT(done.share_of(key_name(key)), 0) << key_name(key);
    }
    EXPECT_GE(std::ranges::count(done.starts(), "urgent"), kJobs * 7 / 8 * 9 / 10);
}

class DefaultShares : public Fairness {};

TEST_P(DefaultShares, LongJobsGetNoMoreOfTheTime) {
    for (const char* limit : {"", R"(,"maxRunning":6)"}) {
        SimulatedQueue& queue = keyed_queue(limit);
        for (const char* key : {"a", "b", "slow"}) {
            cluster.call(queue.push(0, key, 1'000));
        }
        const auto& done = work(queue, {8, 1, 1'000, {{"a", 20ms}, {"b", 20ms}, {"slow", 200ms}}});
        for (const char* key : {"a", "b", "slow"}) {
            EXPECT_NEAR(done.share_of(key), 0.33, 0.05) << key << limit;
        }
    }
}

TEST_P(DefaultShares, ManyKeysWithVeryShortJobsGetSeveralInATurn) {
    constexpr int kKeys = 20;
    // Without a mesh, a broker learns within a second that another's ack has freed a key at its
    // limit. This whole run is shorter.
    SimulatedQueue& queue = keyed_queue(cluster.brokers() == 1 ? R"(,"maxInFlight":4)" : "");
    SimulatedWorkers::Options options{1, 8, 2'000};
    for (int key = 1; key <= kKeys; ++key) {
        cluster.call(queue.push(0, key_name(key), 200));
        options.durations[key_name(key)] = 1ms;
    }
    const auto& done = work(queue, options);
    for (int key = 1; key <= kKeys; ++key) {
        EXPECT_NEAR(done.share_of(key_name(key)), 1.0 / kKeys, 0.1 / kKeys) << key_name(key);
    }
    auto turns = done.starts();
    EXPECT_LT(std::unique(turns.begin(), turns.end()) - turns.begin(), 1'000);
}

TEST_P(DefaultShares, SeveralJobsInATurnGiveAKeyNoMoreOfTheTime) {
    constexpr int kKeys = 10;
    SimulatedQueue& queue = keyed_queue("");
    SimulatedWorkers::Options options{1, 6, 1'200};
    for (int key = 1; key <= kKeys; ++key) {
        cluster.call(queue.push(0, key_name(key), 400));
        options.durations[key_name(key)] = key % 2 == 0 ? 30ms : 60ms;
    }
    const auto& done = work(queue, options);
    for (int key = 1; key <= kKeys; ++key) {
        EXPECT_NEAR(done.share_of(key_name(key)), 1.0 / kKeys, 0.1 / kKeys) << key_name(key);
    }
    auto turns = done.starts();
    EXPECT_LT(std::unique(turns.begin(), turns.end()) - turns.begin(), 900);
}

TEST_P(DefaultShares, ARateIsSharedByStarts) {
    SimulatedQueue& queue = keyed_queue(R"(,"rate":"10/s")");
    cluster.call(queue.push(0, "quick", 100));
    cluster.call(queue.push(0, "slow", 100));
    const auto& done = work(queue, {8, 1, 100, {{"quick", 20ms}, {"slow", 200ms}}});
    EXPECT_NEAR(static_cast<double>(std::ranges::count(done.starts(), "slow")), 50, 5);
}

TEST_P(DefaultShares, AnIdleKeyLendsItsShareAndSavesNoCredit) {
    SimulatedQueue& queue = keyed_queue("");
    cluster.call(queue.push(0, "idle"));
    cluster.call(queue.push(0, "busy", 1'000));
    const auto& running = workers.emplace_back(cluster, queue, SimulatedWorkers::Options{4});
    cluster.run_for(5s);
    EXPECT_GE(running.starts().size(), 190U);

    cluster.call(queue.push(0, "idle", 1'000));
    cluster.run_for(1s); // the other broker has to learn of the push
    const std::size_t before = running.starts().size();
    cluster.run_for(3s);
    EXPECT_NEAR(running.share_of("idle", before), 0.5, 0.05);
}

TEST_P(DefaultShares, AShortBacklogKeepsItsTurnWhenALimitCutsLargePopsShort) {
    SimulatedQueue& queue = keyed_queue(R"(,"maxRunning":1)");
    cluster.call(queue.push(0, "busy", 1'000));
    const auto& running = workers.emplace_back(cluster, queue, SimulatedWorkers::Options{1, 100});
    for (int round = 1; round <= 3; ++round) {
        cluster.run_for(3s);
        cluster.call(queue.push(0, "small", 4));
        for (const auto end = running.starts().size() + 10; running.starts().size() < end;) {
            cluster.run_for(50ms);
        }
        EXPECT_EQ(std::ranges::count(running.starts(), "small"), 4 * round);
    }
}

TEST_P(DefaultShares, AKeyBehindALimitIsNotChargedForJobsThatEndedOnAnotherBroker) {
    SimulatedQueue& queue = keyed_queue(R"(,"maxRunning":1)");
    cluster.call(queue.push(0, "local", 1'000));
    cluster.call(queue.push(0, "remote", 1'000));
    int remote_starts = 0;
    for (int start = 0; start < 20; ++start) {
        const auto jobs = jobs_in({.status = 200, .body = cluster.call(queue.pop(0, 100))});
        ASSERT_EQ(jobs.size(), 1U);
        const bool is_remote = jobs.front().key == "remote";
        remote_starts += is_remote ? 1 : 0;
        cluster.run_for(100ms);
        // The first ack tells the popping broker how long the key's jobs take.
        const std::size_t broker = is_remote && remote_starts > 1 ? cluster.brokers() - 1 : 0;
        cluster.call(SimulatedQueue::ack(broker, jobs, "completed", R"(,"durationMs":100)"));
        cluster.run_for(300ms);
    }
    EXPECT_NEAR(remote_starts, 10, 1);
}

TEST_P(DefaultShares, AnOperatorsWeightAppliesToRunningWork) {
    SimulatedQueue& queue = keyed_queue("");
    cluster.call(queue.push(0, "gold", 500));
    cluster.call(queue.push(0, "acme", 500));
    const auto& running = workers.emplace_back(cluster, queue, SimulatedWorkers::Options{4});
    cluster.run_for(1s);
    cluster.call(queue.operate(0, "PUT", "/weights/acme", R"({"weight":12})"));
    cluster.run_for(1s);
    const std::size_t before = running.starts().size();
    cluster.run_for(4s);
    EXPECT_NEAR(running.share_of("gold", before), 0.25, 0.025);
}

TEST_P(DefaultShares, OrderedKeysShareALimit) {
    SimulatedQueue& queue = queues.emplace_back("ordered");
    cluster.call(queue.configure(0, R"("ackMode":"individual","keyed":true,"maxRunning":2)"));
    for (int key = 0; key < 5; ++key) {
        cluster.call(queue.push(0, key_name(key), 200));
    }
    const auto& done = work(queue, {2, 10, 200});
    for (int key = 0; key < 5; ++key) {
        EXPECT_NEAR(done.share_of(key_name(key)), 0.2, 0.02) << key_name(key);
    }
}

std::string strategy_name(const testing::TestParamInfo<Fairness::ParamType>& info) {
    return std::get<0>(info.param).name + "_" + name_of(std::get<1>(info.param));
}

auto on_one_and_two_brokers(const std::vector<Strategy>& chosen) {
    return testing::Combine(testing::ValuesIn(chosen),
                            testing::Values(Topology::one_broker, Topology::two_brokers));
}

INSTANTIATE_TEST_SUITE_P(, Fairness, on_one_and_two_brokers(strategies()), strategy_name);
INSTANTIATE_TEST_SUITE_P(, FairnessUnderLoads, on_one_and_two_brokers(strategies()), strategy_name);
INSTANTIATE_TEST_SUITE_P(, DefaultShares, on_one_and_two_brokers({strategies().front()}),
                         strategy_name);

} // namespace
} // namespace queen::test
