// The reports on the per-minute counters that AnalyticsRecorder stores.
#pragma once
#include "broker/engine.hpp"
#include "broker/shared_reads.hpp"

namespace queen::broker {

enum class ReportKind {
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
    std::optional<std::string> queue, name_space, task, broker, group;
    std::optional<WallTime> from;
    std::optional<WallTime> to; ///< exclusive
    std::int32_t limit = 0;
    std::int32_t offset = 0;
    std::optional<std::string> after; ///< a partition name
    std::string interval;             ///< minute, hour or day
};

/// @return nullopt if the report's queue does not exist
Task<Report> analytics_report(Engine& engine, std::string_view tenant, ReportKind kind,
                              const ReportQuery& query);

/// Deletes one batch of old rows. @return whether there may be more
Task<Result<bool>> prune_analytics(store::Database& database, std::chrono::milliseconds max_age,
                                   std::int64_t max_rows);

} // namespace queen::broker
