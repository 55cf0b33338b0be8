// What a script decides holds for random traffic, through retries and reloads.
#include "simulated_traffic.hpp"

#include <map>
#include <numeric>

namespace queen::test {
namespace {

class RandomPolicy : public SimulatedTraffic, public testing::WithParamInterface<int> {
protected:
    RandomPolicy() : SimulatedTraffic("script") { random.seed(static_cast<unsigned>(GetParam())); }

    int between(int low, int high) {
        return low + static_cast<int>(random() % static_cast<unsigned>(high - low + 1));
    }
    std::uint32_t add_named_key(const std::string& prefix) {
        const std::uint32_t key = add_key();
        names.back() = prefix + "/" + names.back();
        return key;
    }
    void reload_at_random(Nanoseconds from, Nanoseconds to) {
        for (int left = between(0, 6); left > 0; --left) {
            scenario.reloads.push_back(
                nanoseconds(uniform(Seconds(from).count(), Seconds(to).count())));
        }
        std::ranges::sort(scenario.reloads);
    }
    /// Lets the job that was added last fail once more.
    void add_retry(Nanoseconds back_off) {
        const Nanoseconds duration = traffic.runs.back().duration;
        traffic.runs.back().retry_after = back_off;
        traffic.runs.push_back({duration});
    }
    /// Whether a job's last run was on the worker whose number begins its key.
    bool ran_at_home(const JobTimes& times, std::size_t job) const {
        return names[traffic.jobs[job].key].starts_with(std::to_string(times.worker) + "/");
    }

    const std::string by_prefix =
        "function worker(key) return 'worker-' .. key.name:match('^%d+') end ";
};

TEST_P(RandomPolicy, ARetryWaitsForItsWorker) {
    constexpr int kJobs = 40;
    const int workers = between(2, 5);
    scenario.unordered = GetParam() % 4 == 0;
    scenario.workers = {.slots = std::int64_t{workers} * kJobs, .processes = workers};
    scenario.source.options = {{"script", by_prefix}, {"wait", "500ms"}};
    for (int job = 0; job < kJobs; ++job) {
        add_jobs(add_named_key(std::to_string(between(0, workers - 1))), 1,
                 nanoseconds(log_uniform(0.01, 10)), nanoseconds(uniform(0, 60)));
        for (int retries = between(1, 3); retries > 0; --retries) {
            add_retry(nanoseconds(log_uniform(0.01, 100)));
        }
    }
    reload_at_random(0s, 200s);
    const auto times = run_until(10min);
    for (std::size_t job = 0; job < times.size(); ++job) {
        ASSERT_NE(times[job].finished, JobTimes::kNever) << names[traffic.jobs[job].key];
        EXPECT_TRUE(ran_at_home(times[job], job)) << names[traffic.jobs[job].key];
    }
}

TEST_P(RandomPolicy, ARetryWhoseWorkerIsAbsentWaitsOnlyOnce) {
    const Nanoseconds back_off = nanoseconds(log_uniform(0.1, 100));
    scenario.unordered = false;
    scenario.source.options = {{"script", by_prefix}, {"wait", "2s"}};
    const std::uint32_t key = add_named_key("99");
    add_jobs(key, 1, 100ms);
    add_retry(back_off);
    add_jobs(key, 20, 100ms);
    const auto times = run_until(10min);
    EXPECT_NEAR(Seconds(times.front().finished - back_off).count(), 4.2, 0.1);
    EXPECT_LT(times.back().finished - times.front().finished, 3s);
}

TEST_P(RandomPolicy, ARankKeepsJobsWithTheirWorkersInABacklog) {
    const Nanoseconds duration = nanoseconds(log_uniform(0.2, 30));
    scenario.workers = {.slots = std::int64_t{2} * between(1, 4), .processes = 2};
    scenario.source.options = {{"script", by_prefix + "function rank(key) return key.oldest end"},
                               {"wait", "2s"},
                               {"max_wait", "24h"}};
    scenario.guarded = false;
    for (int pair = between(2, 20); pair > 0; --pair) {
        add_jobs(add_named_key("0"), 30, duration, nanoseconds(uniform(0, 1)));
        add_jobs(add_named_key("1"), 30, duration, nanoseconds(uniform(0, 1)));
    }
    const auto times = run_until(24h);
    std::size_t at_home = 0;
    for (std::size_t job = 0; job < times.size(); ++job) {
        at_home += ran_at_home(times[job], job) ? 1U : 0U;
    }
    EXPECT_GE(10 * at_home, 9 * times.size());
}

TEST_P(RandomPolicy, AShareOfSeveralKeysHoldsOnlyItsPartOfTheSlots) {
    scenario.workers.slots = std::int64_t{2} * between(2, 10);
    scenario.source.options = {{"script", "function share(key) return key.name:match('^%a+') end"}};
    add_jobs(add_named_key("short"), 15'000, 50ms);
    for (int keys = between(2, 8); keys > 0; --keys) {
        add_jobs(add_named_key("long"), 20, 60s, 3s);
    }
    reload_at_random(0s, 2s);
    const auto seconds = worked(run_until(30s), 5s, 30s);
    const double slots = std::accumulate(seconds.begin() + 1, seconds.end(), 0.0) / 25;
    EXPECT_NEAR(slots, static_cast<double>(scenario.workers.slots) / 2, 0.01);
}

TEST_P(RandomPolicy, WithheldKeysYieldAtMostOneBatchForEachLimit) {
    constexpr auto kWithholdLimit = 10min;
    const bool beside_others = GetParam() % 2 == 0;
    scenario.unordered = GetParam() % 3 != 0;
    scenario.source.options = {
        {"script",
         "function not_before(key) return key.name:find('^held') and key.oldest + 3600 end"}};
    for (int keys = between(1, 40); keys > 0; --keys) {
        add_jobs(add_named_key("held"), 60, 200ms);
    }
    const std::uint32_t other = add_named_key("other");
    for (auto at = 0min; beside_others && at < 1h; at += 5min) {
        add_jobs(other, 1, 200ms, at);
    }
    reload_at_random(0s, 1h);
    scenario.reloads.push_back(1h - 30s); // in step with an audit
    std::ranges::sort(scenario.reloads);

    const auto times = run_until(2h);
    std::map<std::int64_t, std::int64_t> early; // by period
    for (std::size_t job = 0; job < times.size(); ++job) {
        ASSERT_NE(times[job].finished, JobTimes::kNever);
        if (traffic.jobs[job].key != other && times[job].started < 1h) {
            ++early[times[job].started / kWithholdLimit];
        }
    }
    EXPECT_EQ(early.size(), beside_others ? 0U : 5U);
    for (const auto& [period, jobs] : early) {
        // A batch is the slots, and what the libraries prefetch for 100 ms.
        EXPECT_LE(jobs, 16) << "in period " << period;
    }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomPolicy, testing::Range(0, 12));

} // namespace
} // namespace queen::test
