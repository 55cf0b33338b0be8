// No job waits for a safety net: these tests run without periodic reseeds and without the
// starvation guard.
#include "simulation/wakeup_scenario.hpp"

#include <gtest/gtest.h>

#include <cstdlib>
#include <list>

namespace queen::test {
namespace {

using namespace std::chrono_literals;

/// Shorter than the longest reseed interval that every source accepts.
constexpr std::chrono::seconds kScenarioLength{200};
constexpr int kQueuesPerMode = 2;

std::uint32_t number_from(const char* variable, std::uint32_t fallback) {
    const char* text = std::getenv(variable);
    return text != nullptr ? static_cast<std::uint32_t>(std::stoul(text)) : fallback;
}

auto pop_one(SimulatedCluster& cluster, const SimulatedQueue& queue) {
    return jobs_in({.body = cluster.call(queue.pop(0, 1)), .headers = {}});
}

using Deployment = std::tuple<std::string, Topology>;

class Wakeups : public testing::TestWithParam<Deployment> {
protected:
    static SimulatedCluster::Options without_safety_nets() {
        const auto& [source, topology] = GetParam();
        return {.topology = topology,
                .source = source,
                .source_options = source == "sqlscan"   ? ""
                                  : source == "hotlist" ? "reseed: 1h, reseed_full: 24h"
                                                        : "reseed_interval: 5m",
                .settings = "pop: {starvation_limit: 0s}\n"};
    }

    /// Each deployment has scenarios of its own.
    static std::mt19937 scenario_seeds(std::uint32_t seed) {
        const auto& [source, topology] = GetParam();
        const std::string name = source + name_of(topology) + std::to_string(seed);
        std::seed_seq sequence(name.begin(), name.end());
        return std::mt19937(sequence);
    }
};

TEST_P(Wakeups, AWaitingPopReceivesEveryDeliverableJobInTime) {
    const std::uint32_t first = number_from("QUEEN_TEST_SEED", 1);
    for (auto seed = first; seed < first + number_from("QUEEN_TEST_SEEDS", 1); ++seed) {
        SCOPED_TRACE("QUEEN_TEST_SEED=" + std::to_string(seed));
        SimulatedCluster cluster(without_safety_nets());
        WakeupScenario::prepare(cluster);
        auto seeds = scenario_seeds(seed);
        std::list<WakeupScenario> scenarios;
        for (const QueueMode mode :
             {QueueMode::cumulative, QueueMode::ordered, QueueMode::unordered, QueueMode::keyed}) {
            for (int i = 0; i < kQueuesPerMode; ++i) {
                scenarios.emplace_back(cluster, mode, static_cast<std::uint32_t>(seeds()));
            }
        }
        while (cluster.now() < kScenarioLength) {
            cluster.run_for(1s);
            ASSERT_EQ(cluster.sql("SELECT queue FROM queen.log_timers "
                                  "WHERE deliver_at < queen._clock() - interval '2 s'"),
                      "")
                << "a delayed or woken job is late";
        }
        int deliveries = 0;
        for (const WakeupScenario& scenario : scenarios) {
            EXPECT_TRUE(scenario.violation().empty()) << scenario.violation();
            deliveries += scenario.deliveries();
        }
        EXPECT_GT(deliveries, 100);
    }
}

TEST_P(Wakeups, RetriesKeepTheirDelayAndAFloodHidesNoPush) {
    SimulatedCluster cluster(without_safety_nets());

    SimulatedQueue quiet("quiet");
    cluster.call(quiet.configure(0, R"("ordering":"none","leaseTime":20,"retryLimit":9)"));
    cluster.call(quiet.push(0, "a"));
    auto jobs = pop_one(cluster, quiet);
    for (int retry = 1; retry <= 5; ++retry) {
        cluster.call(SimulatedQueue::ack(0, jobs, "failed", R"(,"delayMs":1000)"));
        const auto failed_at = cluster.now();
        jobs = pop_one(cluster, quiet);
        EXPECT_NEAR(static_cast<double>((cluster.now() - failed_at).count()), 1'050, 50) << retry;
    }

    // The worker is never idle, so none of its pops is ever parked.
    SimulatedQueue flooded("flooded");
    cluster.call(flooded.configure(0, R"("ordering":"none","keyed":true)"));
    cluster.call(flooded.push(0, "flood", 200));
    const auto work = [&] {
        jobs = pop_one(cluster, flooded);
        cluster.run_for(200ms);
        cluster.call(SimulatedQueue::ack(0, jobs));
        return jobs.at(0).key;
    };
    for (int i = 0; i < 10; ++i) {
        work();
    }
    // With a priority it goes first in every order, as soon as the broker knows of it.
    cluster.call(flooded.push(cluster.brokers() - 1, "small", 1, R"(,"priority":1)"));
    for (const auto pushed_at = cluster.now(); work() != "small";) {
        ASSERT_LE(cluster.now() - pushed_at, WakeupScenario::kLimit);
    }
}

TEST_P(Wakeups, ARetryAtAnyBrokerEndsALongDelayOfAnOrderedKey) {
    SimulatedCluster cluster(without_safety_nets());
    SimulatedQueue queue("ordered");
    cluster.call(queue.configure(0, R"("ackMode":"individual")"));
    cluster.call(queue.push(0, "a", 1, R"(,"jobId":"j")"));
    cluster.call(SimulatedQueue::ack(0, pop_one(cluster, queue), "failed", R"(,"delayMs":60000)"));

    // By then, a source that backs off has just begun its longest pause.
    const auto retried_at = cluster.now() + 8s;
    cluster.after(8s, [&] {
        cluster.send({cluster.brokers() - 1, "POST", "/jobs/ordered/j/retry", "{}"},
                     [](const http::Reply& reply) { EXPECT_EQ(reply.status, 200); });
    });
    EXPECT_EQ(pop_one(cluster, queue).size(), 1U);
    EXPECT_LE(cluster.now() - retried_at, WakeupScenario::kLimit);
}

TEST_P(Wakeups, ARescheduledJobStartsAtItsNewTime) {
    SimulatedCluster cluster(without_safety_nets());
    SimulatedQueue queue("moved");
    cluster.call(queue.configure(0, R"("ackMode":"individual")"));
    cluster.call(queue.push(0, "a", 1, R"(,"jobId":"j","delayMs":60000)"));
    for (const char* state : {"scheduled", "retrying"}) {
        const auto due_at = cluster.now() + 9s;
        cluster.after(6s, [&] {
            cluster.send(
                {cluster.brokers() - 1, "POST", "/jobs/moved/j/reschedule", R"({"delayMs":3000})"},
                [](const http::Reply& reply) { EXPECT_EQ(reply.status, 200); });
        });
        const auto jobs = pop_one(cluster, queue);
        ASSERT_EQ(jobs.size(), 1U) << state;
        EXPECT_GE(cluster.now(), due_at) << state;
        EXPECT_LE(cluster.now() - due_at, WakeupScenario::kLimit) << state;
        cluster.call(SimulatedQueue::ack(0, jobs, "failed", R"(,"delayMs":60000)"));
    }
}

TEST_P(Wakeups, ManyPartitionsThatAnotherBrokerHasDrainedDelayNoJob) {
    constexpr int kDrained = 1'500;
    SimulatedCluster cluster(without_safety_nets());
    SimulatedQueue queue("stale");
    cluster.call(queue.push(0, "first"));
    cluster.call(SimulatedQueue::ack(0, pop_one(cluster, queue)));
    std::string items;
    for (int i = 0; i < kDrained; ++i) {
        items += R"(,{"queue":"stale","payload":1,"partition":"p)" + std::to_string(i) + R"("})";
    }
    cluster.call({0, "POST", "/push", R"({"items":[)" + items.substr(1) + "]}"});
    cluster.sql("INSERT INTO queen.log_consumers (partition_id, consumer_group, committed) "
                "SELECT id, '__QUEUE_MODE__', 0 FROM queen.log_partitions "
                "ON CONFLICT (partition_id, consumer_group) DO UPDATE SET committed = 0");

    cluster.call(queue.push(0, "wanted"));
    const auto pushed_at = cluster.now();
    EXPECT_EQ(pop_one(cluster, queue).size(), 1U);
    EXPECT_LE(cluster.now() - pushed_at, WakeupScenario::kLimit);
}

std::string deployment_name(const testing::TestParamInfo<Deployment>& info) {
    return std::get<0>(info.param) + "_" + name_of(std::get<1>(info.param));
}

INSTANTIATE_TEST_SUITE_P(, Wakeups,
                         testing::Combine(testing::Values("hotlist", "sqlscan", "fairshare",
                                                          "ranked", "limits", "sticky"),
                                          testing::Values(Topology::one_broker,
                                                          Topology::two_brokers,
                                                          Topology::two_with_mesh)),
                         deployment_name);

} // namespace
} // namespace queen::test
