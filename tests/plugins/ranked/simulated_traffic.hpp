// Plays jobs through a shipped source, in the simulation that `queen-bench what-if` uses.
#pragma once
#include "simulator/simulation.hpp"
#include "support/paths.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <random>

namespace queen::test {

using namespace std::chrono_literals;
using conformance::JobTimes;
using conformance::JobTraffic;
using Seconds = std::chrono::duration<double>;

inline Nanoseconds nanoseconds(double seconds) {
    return std::chrono::round<Nanoseconds>(Seconds(seconds));
}

class SimulatedTraffic : public testing::Test {
protected:
    explicit SimulatedTraffic(const std::string& plugin) {
        scenario.source.library = pluginhost::inspect(build_path("plugins/" + plugin + ".so"));
        scenario.rules.keyed = true;
        scenario.workers.slots = 10;
    }

    std::uint32_t add_key(std::int64_t weight = 1) {
        names.push_back("key-" + std::to_string(names.size()));
        if (weight > 1) {
            scenario.rules.weights[names.back()] = weight;
        }
        return static_cast<std::uint32_t>(names.size() - 1);
    }

    /// The durations vary by a fifth, so that the jobs do not end together.
    void add_jobs(std::uint32_t key, int count, Nanoseconds duration, Nanoseconds at = 0s,
                  std::uint8_t priority = 0) {
        for (int i = 0; i < count; ++i) {
            traffic.jobs.push_back(
                {at, key, static_cast<std::uint32_t>(traffic.runs.size()), priority});
            traffic.runs.push_back({nanoseconds(Seconds(duration).count() * uniform(0.8, 1.2))});
        }
    }

    std::vector<JobTimes> run_until(Nanoseconds horizon) {
        std::ranges::stable_sort(traffic.jobs, {}, &JobTraffic::Job::stored);
        traffic.keys = names;
        traffic.horizon = horizon;
        auto times = conformance::simulate(scenario, traffic);
        if (!times) {
            throw std::runtime_error(times.error().message);
        }
        return std::move(times->times);
    }

    /// The seconds for which each key's jobs ran in a period.
    std::vector<double> worked(const std::vector<JobTimes>& times, Nanoseconds from,
                               Nanoseconds to) const {
        std::vector<double> seconds(names.size());
        for (std::size_t i = 0; i < times.size(); ++i) {
            if (const JobTimes& job = times[i]; job.started < to) {
                const auto overlap =
                    std::min(job.started + job.worked, to) - std::max(job.started, from);
                seconds[traffic.jobs[i].key] += std::max(Seconds(overlap).count(), 0.0);
            }
        }
        return seconds;
    }

    /// The average number of slots that a key has in a period.
    double slots_of(std::uint32_t key, Nanoseconds from, Nanoseconds to) {
        return worked(run_until(to), from, to)[key] / Seconds(to - from).count();
    }

    double uniform(double low, double high) {
        return low + (high - low) * std::ldexp(static_cast<double>(random()), -32);
    }
    double log_uniform(double low, double high) {
        return std::exp(uniform(std::log(low), std::log(high)));
    }

    conformance::Scenario scenario{};
    JobTraffic traffic{};
    std::vector<std::string> names;
    std::mt19937 random{1};
};

} // namespace queen::test
