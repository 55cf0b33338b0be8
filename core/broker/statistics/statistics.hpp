// The statistics of all queues, which are cached in the database.
#pragma once
#include "base/async_mutex.hpp"
#include "broker/maintenance/scheduler.hpp"
#include "broker/shared_reads.hpp"

#include <functional>
#include <string>

namespace queen::broker {

struct Refreshed {
    std::chrono::milliseconds took{0};
    std::int64_t queues = 0, partitions = 0;
    std::int64_t written = 0; ///< rows that had changed
};

/// Refreshes the statistics, several queues per statement. If a refresh fails or is interrupted,
/// the rows that it wrote remain, but the age of the statistics does not change.
///
/// Invariant: refreshes run one at a time. Callers that arrive during one share the next, so nobody
/// gets the result of a refresh that started before the call.
/// Locks: `mutex_` is a leaf.
/// @thread any
class Statistics {
public:
    using Warn = std::function<void(const std::string&)>;

    /// @param warn logs the messages that groups have lost
    /// @param queues_per_step the default should take some tenths of a second (guess)
    Statistics(store::Database& database, Workers& workers, const Clock& clock, Warn warn,
               std::int32_t queues_per_step = 500)
        : database_(database), clock_(clock), warn_(std::move(warn)),
          queues_per_step_(queues_per_step), turn_(workers) {}

    /// Recounts every queue, including large ones that were counted recently.
    Task<Result<Refreshed>> refresh() { return join(nullptr); }
    /// The maintenance task. It does nothing if the last refresh was slow and ended recently.
    Task<Result<void>> refresh_if_due(const TaskLease& lease);

private:
    struct Run {
        bool requested = false; ///< by a client, so it runs to its end whatever the lease says
        const TaskLease* lease = nullptr;
        std::optional<Result<Refreshed>> result;
    };

    Task<Result<Refreshed>> join(const TaskLease* lease);
    Task<Result<Refreshed>> recount(const Run& run);

    store::Database& database_;
    const Clock& clock_;
    const Warn warn_;
    const std::int32_t queues_per_step_;
    std::mutex mutex_;
    std::weak_ptr<Run> next_; ///< the refresh that has callers and has not started
    AsyncMutex turn_;
};

/// The list of queues and the overview, as of the last refresh.
Task<Report> cached_queues(Engine& engine, std::string_view tenant);
Task<Report> cached_overview(Engine& engine, std::string_view tenant);

} // namespace queen::broker
