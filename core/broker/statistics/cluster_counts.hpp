#pragma once
#include "base/clock.hpp"
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/engine.hpp"

#include <chrono>
#include <stop_token>
#include <string>
#include <vector>

namespace queen::broker {

struct ClusterCountOptions {
    Uuid process; ///< never used before
    std::chrono::milliseconds interval{60'000};
    /// Returns this process's counters by name. They start at zero and only grow.
    std::function<std::vector<std::pair<std::string, std::uint64_t>>()> read;
};

/// Adds the growth of this broker's counters to the cluster's totals, at every interval and once
/// more after a stop. A delta whose response was lost is sent again unchanged, under the same
/// number, so it counts once.
Task<> store_cluster_counts(store::Database& database, Ticker& ticker, Workers& workers,
                            const Clock& clock, ClusterCountOptions options, std::stop_token stop);

} // namespace queen::broker
