#pragma once
#include "base/clock.hpp"
#include "base/histogram.hpp"
#include "metrics/process.hpp"
#include "metrics/traffic.hpp"

namespace queen::broker {

/// The broker's gauges, and its counters since it started.
struct BrokerReading {
    WallTime at{};
    metrics::ProcessFigures process{};
    std::uint64_t pool_size = 0, pool_active = 0;
    std::uint64_t statements = 0, db_errors = 0;
    LatencyHistogram::Snapshot loop_lag{};
    std::unordered_map<std::string, std::uint64_t> parked{}; ///< keyed by queue_key()
};

/// One broker's activity between two readings.
struct AnalyticsSample {
    std::string_view broker;
    Uuid process;
    std::int64_t number = 0; ///< ascending within the process
    Nanoseconds length{0};   ///< by the steady clock
    const BrokerReading& before;
    const BrokerReading& after;
    metrics::TrafficTable::ByQueue traffic;
};

/// Returns the JSON that analytics_record_v1 takes.
std::string encode_sample(AnalyticsSample sample);

} // namespace queen::broker
