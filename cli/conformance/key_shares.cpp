#include "key_shares.hpp"

#include "simulator/simulation.hpp"

#include <algorithm>

namespace queen::conformance {

using namespace std::chrono_literals;

Result<KeyShares> measure_key_shares(const Target& source) {
    constexpr Nanoseconds kLength = 3min;
    constexpr Nanoseconds kStarvationLimit = 1min; // the broker's default
    constexpr std::int64_t kSlots = 8;

    std::vector<KeyShare> shares{
        {"acme", 1, 200ms}, {"globex", 1, 200ms}, {"slow", 1, 2s}, {"gold", 4, 200ms}};
    for (const std::string& name : source.partitions) {
        if (!std::ranges::contains(shares, name, &KeyShare::key)) {
            shares.push_back({name, 1, 200ms});
        }
    }
    Scenario scenario{
        .source = source, .rules = {.keyed = true}, .workers = {kSlots, 2}, .guarded = false};
    std::vector<std::string> keys;
    JobTraffic traffic{.horizon = kLength};
    for (std::uint32_t key = 0; key < shares.size(); ++key) {
        scenario.rules.weights[keys.emplace_back(shares[key].key)] = shares[key].weight;
        traffic.runs.push_back({shares[key].duration});
        // Each key could keep every slot busy.
        const auto jobs = static_cast<std::size_t>(kSlots * kLength / shares[key].duration);
        traffic.jobs.insert(traffic.jobs.end(), jobs, {0s, key, key});
    }
    traffic.keys = keys;
    const auto result = simulate(scenario, traffic);
    if (!result) {
        return fail(result.error());
    }
    const std::vector<JobTimes>& times = result->times;

    std::vector<Nanoseconds> last_start(shares.size());
    double starts = 0;
    double time = 0;
    for (std::size_t i = 0; i < times.size(); ++i) {
        const std::uint32_t key = traffic.jobs[i].key;
        const Nanoseconds started = std::min(times[i].started, kLength);
        shares[key].starves |= started - std::exchange(last_start[key], started) > kStarvationLimit;
        if (started < kLength) {
            const auto worked = static_cast<double>(times[i].worked.count());
            shares[key].starts += 1;
            shares[key].time += worked;
            starts += 1;
            time += worked;
        }
    }
    for (KeyShare& share : shares) {
        share.starts /= std::max(starts, 1.0);
        share.time /= std::max(time, 1.0);
    }
    return KeyShares{shares, result->warnings};
}

} // namespace queen::conformance
