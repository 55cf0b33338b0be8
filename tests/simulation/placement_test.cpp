// Where fairshare runs the jobs of a key, if it has an affinity.
#include "simulation/library_workers.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <list>
#include <optional>

namespace queen::test {
namespace {

using namespace std::chrono_literals;

/// Three workers with two slots, and caches of nine keys. A miss takes four times as long.
class Placement : public testing::Test {
protected:
    static constexpr std::size_t kKeys = 18;

    Placement() {
        cluster.call(queue.configure(0, R"("ordering":"none","keyed":true)"));
        workers.emplace(
            cluster, queue,
            LibraryWorkers::Options{
                .workers = 3, .slots = 2, .duration = std::bind_front(&Placement::run, this)});
    }

    std::chrono::milliseconds run(const PoppedJob& job, int worker) {
        auto& cache = caches.at(static_cast<std::size_t>(worker));
        const bool hit = cache.remove(job.key) > 0;
        cache.push_front(job.key);
        cache.resize(kKeys / 2);
        return hit ? 1s : 4s;
    }

    static std::string key(std::size_t number) { return "k" + std::to_string(number % kKeys); }
    void push_to_each_key(int jobs) {
        for (std::size_t number = 0; number < kKeys; ++number) {
            cluster.call(queue.push(0, key(number), jobs));
        }
    }

    void push_at_half_load(int jobs) {
        for (int job = 0; job < jobs; ++job) {
            cluster.call(queue.push(0, key(random())));
            cluster.run_for(333ms);
        }
    }

    std::mt19937 random{kKeys};
    std::array<std::list<std::string>, 3> caches;
    SimulatedQueue queue{"q"};
    std::optional<LibraryWorkers> workers;
    SimulatedCluster cluster{{.source = "fairshare", .source_options = "affinity: 5s"}};
};

TEST_F(Placement, CachesStayWarmThroughABurst) {
    push_to_each_key(1);
    cluster.run_for(15s);
    push_at_half_load(90);
    const auto burst = cluster.now();
    const std::size_t before = workers->runs().size();
    push_to_each_key(17);
    push_at_half_load(390);
    const auto runs = std::span(workers->runs()).subspan(before);
    const auto hits =
        std::ranges::count(runs, 1s, [](const auto& run) { return run.end - run.start; });
    EXPECT_GE(10 * hits, 9 * std::ssize(runs));
    EXPECT_GE(runs.size(), kKeys * 17 + 390 - 10) << "the backlog has not drained";
    for (std::size_t number = 0; number < kKeys; ++number) {
        EXPECT_NEAR(workers->worked(key(number), burst, burst + 60s), 20, 4) << key(number);
    }
}

TEST_F(Placement, KeysMoveFromAWorkerThatHasTooMany) {
    push_to_each_key(1);
    cluster.run_for(15s);
    std::vector<std::string> busy; // all keys of one worker, and one of each other
    std::array<int, 3> room{6, 1, 1};
    for (const auto& run : workers->runs()) {
        if (room.at(static_cast<std::size_t>(run.worker))-- > 0) {
            busy.push_back(run.job.key);
        }
    }
    for (const std::string& name : busy) {
        cluster.call(queue.push(0, name, 200));
    }
    cluster.run_for(60s);
    for (const std::string& name : busy) {
        EXPECT_NEAR(workers->worked(name, cluster.now() - 60s, cluster.now()), 45, 9) << name;
    }
}

TEST_F(Placement, TheKeysOfAStoppedWorkerMoveAtOnce) {
    cluster.call(queue.push(0, "waiting"));
    cluster.call(queue.push(0, "later"));
    cluster.run_for(5s);
    const int home = workers->runs().at(0).worker;
    ASSERT_EQ(workers->runs().at(1).worker, home);
    cluster.call(queue.push(0, "waiting", 3));
    cluster.run_for(100ms);
    ASSERT_EQ(workers->runs().size(), 4U);

    workers->stop(home);
    cluster.run_for(100ms);
    EXPECT_EQ(workers->runs().size(), 5U);
    cluster.call(queue.push(0, "later"));
    cluster.run_for(100ms);
    EXPECT_EQ(workers->runs().size(), 6U);
}

} // namespace
} // namespace queen::test
