#pragma once
#include "ports/store.hpp"

namespace queen {

enum class Report {
    status,
    queues,
    queue,
    pushes,
    queue_lag,
    queue_ops,
    parked,
    workload,
    workers,
    system,
    retention,
    dlq_signatures,
    liveness,
    postgres
};

/// The parameters of all reports. Each report uses those that apply to it.
struct ReportQuery {
    std::optional<std::string> queue, name_space, task, broker;
    std::optional<WallTime> from;
    std::optional<WallTime> to; ///< exclusive
    std::int32_t limit = 0;
    std::int32_t offset = 0;
    std::optional<std::string> after; ///< a partition name
    std::string interval;             ///< minute, hour or day
};

/// The per-minute counters and the reports on them. Callbacks run on a worker. @thread any
class AnalyticsStore {
public:
    virtual ~AnalyticsStore() = default;
    /// Adds a sample in the JSON format of analytics_record_v1. A repeated sample counts once.
    virtual void record(std::string sample, Done<void> done) = 0;
    /// Returns the response body, or nullopt if the report's queue does not exist.
    virtual void report(std::string_view tenant, Report report, ReportQuery query,
                        Done<std::optional<std::string>> done) = 0;
    /// Deletes one batch of old rows. Returns true if there may be more.
    virtual void prune(std::chrono::milliseconds max_age, std::int64_t max_rows,
                       Done<bool> done) = 0;
};

} // namespace queen
