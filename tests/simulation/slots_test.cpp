// The default source's shares of the slots, in the order in which real workers pop and acknowledge.
#include "plugins/ranked/ideal_scheduler.hpp"
#include "simulation/library_workers.hpp"

#include <gtest/gtest.h>

#include <cmath>
#include <optional>

namespace queen::test {
namespace {

using namespace std::chrono_literals;

class Slots : public testing::TestWithParam<int> {
protected:
    using Milliseconds = std::chrono::milliseconds;
    using Seconds = std::chrono::duration<double>;
    struct Key {
        int weight;
        Milliseconds duration;
        int waiting = 0;
        double owed = 0; ///< seconds, if the workers' time could be divided at will
    };

    Slots() {
        cluster.call(queue.configure(0, R"("ordering":"none","keyed":true,"weights":{"gold*":3})"));
        scenario.rules.weights["gold*"] = 3;
    }

    /// The parameter's lowest bits choose how the workers fetch.
    void start_workers(int count, int slots, Milliseconds stall = 0ms) {
        scenario.workers.slots = std::int64_t{count} * slots;
        workers.emplace(cluster, queue,
                        LibraryWorkers::Options{
                            count, slots, (GetParam() & 1) != 0, (GetParam() & 2) != 0, stall,
                            [this](const PoppedJob& job, int) { return keys.at(job.key).duration; },
                            [this](const auto& jobs) { check_pop(jobs); }});
        traffic.opens = cluster.now();
        cluster.run_for(10ms);
    }

    void add_key(const std::string& name, int jobs, Milliseconds duration) {
        divide_time();
        const auto index = static_cast<std::uint32_t>(names.size());
        names.push_back(name);
        keys[name] = {static_cast<int>(scenario.rules.weight_of(name)), duration, jobs};
        traffic.runs.push_back({duration});
        traffic.jobs.insert(traffic.jobs.end(), static_cast<std::size_t>(jobs),
                            {cluster.now(), index, index});
        cluster.call(queue.push(0, name, jobs));
    }

    double slots_due(const Key& key) const {
        int weights = 0;
        for (const auto& [name, other] : keys) {
            weights += other.waiting > 0 || &other == &key ? other.weight : 0;
        }
        return static_cast<double>(scenario.workers.slots * key.weight) / weights;
    }

    void divide_time() {
        const Seconds passed = cluster.now() - std::exchange(divided_at, cluster.now());
        for (auto& [name, key] : keys) {
            key.owed += key.waiting > 0 ? slots_due(key) * passed.count() : 0;
        }
    }

    /// A pop gives no key more than its share of the slots, rounded up, while another is below its
    /// share of both slots and time. The manual excepts short jobs, and those that are prefetched.
    void check_pop(const std::vector<PoppedJob>& jobs) {
        divide_time();
        std::map<std::string, int> given;
        for (const PoppedJob& job : jobs) {
            ++given[job.key];
            --keys.at(job.key).waiting;
            keys.at(job.key).owed -= Seconds(keys.at(job.key).duration).count();
        }
        const auto deprived = std::ranges::find_if(keys, [&](const auto& each) {
            const auto& [name, key] = each;
            return key.waiting > 0 && key.owed > 0 &&
                   workers->held(name) + given[name] + 1 <= slots_due(key);
        });
        for (const auto& [name, key] : keys) {
            if (deprived != keys.end() && key.duration >= 250ms) {
                const auto prefetched = scenario.workers.slots * 100ms / key.duration;
                EXPECT_LE(given[name] - prefetched, std::ceil(slots_due(key)))
                    << name << " beside " << deprived->first << " at " << cluster.now().count();
            }
        }
    }

    /// The margin is one round of the longest jobs.
    void expect_near_the_ideal_scheduler(Seconds longest) {
        traffic.keys = names;
        const auto ideal = IdealScheduler(scenario, traffic).run();
        std::vector<Seconds> due(names.size());
        for (std::size_t i = 0; i < ideal.size(); ++i) {
            due[traffic.jobs[i].key] +=
                std::clamp<Nanoseconds>(cluster.now() - ideal[i].started, 0s, ideal[i].worked);
        }
        for (std::size_t key = 0; key < names.size(); ++key) {
            EXPECT_GE(workers->worked(names[key], 0s, cluster.now()),
                      (0.9 * due[key] - longest * scenario.workers.slots).count())
                << names[key];
        }
    }

    std::map<std::string, Key> keys;
    std::vector<std::string> names;
    conformance::Scenario scenario{};
    conformance::JobTraffic traffic{};
    Milliseconds divided_at{};
    SimulatedQueue queue{"q"};
    std::optional<LibraryWorkers> workers;
    SimulatedCluster cluster{{}};
};

TEST_P(Slots, AFloodDoesNotTakeEverySlotAgainFromANewKey) {
    start_workers(1, 10);
    add_key("flood", 40, 6s);
    cluster.run_for(GetParam() < 4 ? 500ms : 5'900ms);
    add_key("new", 300, 50ms);
    cluster.run_for(workers->runs().front().end + 1s - cluster.now());
    EXPECT_LE(workers->held("flood"), 5);
}

class RandomSlots : public Slots {};

TEST_P(RandomSlots, KeysThatArriveDuringAFloodGetTheirShares) {
    std::mt19937 random(static_cast<std::uint32_t>(GetParam()));
    const auto draw = [&](int low, int high) {
        return low + static_cast<int>(random() % static_cast<unsigned>(high - low + 1));
    };
    const int count = draw(1, 2);
    const int slots = draw(4, 10);
    start_workers(count, slots, draw(0, 1) * 400ms);
    const Milliseconds longest = draw(2, 3) * 1s;
    add_key("flood", 500, longest);
    for (int key = draw(1, 3); key > 0; --key) {
        cluster.run_for(draw(1, 30) * 100ms);
        const std::string name = (draw(0, 2) == 0 ? "gold" : "k") + std::to_string(key);
        add_key(name, 2'000, longest / (1 << draw(0, 4)));
    }
    cluster.run_for(10 * longest);
    expect_near_the_ideal_scheduler(longest);
}

INSTANTIATE_TEST_SUITE_P(Quick, Slots, testing::Range(0, 8));
INSTANTIATE_TEST_SUITE_P(Quick, RandomSlots, testing::Range(1, 5));
INSTANTIATE_TEST_SUITE_P(More, RandomSlots, testing::Range(5, 30));

} // namespace
} // namespace queen::test
