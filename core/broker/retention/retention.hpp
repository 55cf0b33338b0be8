// Deletes expired data. A run has five phases:
//
//   old or consumed messages -> dedup hashes -> messages past the maximum wait
//     -> unused partitions -> old history records (the last two at most once a minute)
//
// The first three read a work list of due partitions, page by page. Each step is one short
// transaction. Partitions share a step if they have only consumed messages or hashes to delete. A
// partition that was locked then, or that has more to delete, gets its own step at the end of the
// page, so a large backlog does not hold up the others.
//
// A run reads at most `due_cap` entries of a list, and the next run continues after them. Entries
// that stay due therefore cannot starve those behind them.
#pragma once
#include "broker/maintenance/scheduler.hpp"

#include <array>
#include <map>

namespace queen::broker {

/// Invariant: at most `parallel` steps of a run are in progress.
/// Locks: `mutex_` is a leaf.
class Retention {
public:
    struct Options {
        std::int32_t batch = 1000;    ///< the segments or rows that one step may delete
        std::size_t parallel = 1;     ///< concurrent steps
        std::size_t due_cap = 0;      ///< 0 means 5 × batch × parallel
        bool cleanup = true;          ///< whether unused partitions are deleted
        std::chrono::seconds idle;    ///< after which a partition is unused
        std::chrono::seconds history; ///< how long history records are kept
    };
    /// Why messages were deleted.
    enum class Reason { retention, completed, max_wait };
    enum class WorkList { retention, max_wait, hashes };

    struct Removed {
        std::int64_t segments = 0, messages = 0;
        std::int64_t bytes = 0; ///< as stored
    };
    struct Stats {
        std::array<Removed, 3> removed; ///< by Reason
        std::int64_t hash_rows = 0, partitions = 0, records = 0;
        std::uint64_t steps = 0;          ///< that succeeded
        std::uint64_t failed_steps = 0;   ///< including those that found a row locked
        std::uint64_t backed_off = 0;     ///< entries that had nothing to remove
        std::uint64_t repaired = 0;       ///< watermarks that repair_watermarks() corrected
        std::array<std::size_t, 3> due{}; ///< by WorkList: the entries that the last run read
        LatencyHistogram::Snapshot step_duration{};
    };

    Retention(store::Database& database, const Clock& clock, Options options)
        : database_(database), clock_(clock), options_(options) {}

    /// Calls must not overlap.
    Task<Result<void>> run(const TaskLease& lease);
    /// Recomputes for all partitions the timestamps that the work lists are based on. The first
    /// scan after an upgrade fills them in.
    Task<Result<void>> repair_watermarks(const TaskLease& lease);

    /// @thread any
    Stats stats() const;

    /// The sort key of a work list; all NULL for its start.
    struct Position {
        std::optional<Uuid> queue;
        std::optional<WallTime> oldest_at;
        std::optional<Uuid> partition;
    };
    struct Due;

private:
    struct Page;
    struct Progress;

    Task<Result<bool>> work_through(WorkList list, const TaskLease& lease);
    Task<Result<bool>> process_page(WorkList list, const std::vector<Due>& entries,
                                    const TaskLease& lease);
    Task<> process_entries(Page& page, const TaskLease& lease);
    Task<Result<Progress>> step(WorkList list, const Due& due);
    Task<Result<Progress>> shared_step(WorkList list, const std::vector<Due>& partitions);
    Task<Result<void>> delete_unused_partitions(const TaskLease& lease);
    Task<Result<void>> delete_history(const TaskLease& lease);
    template <class Row>
    Task<Result<Row>> counted(Task<Result<Row>> statement, std::int64_t Stats::* total);

    store::Database& database_;
    const Clock& clock_;
    const Options options_;
    std::array<Position, 3> resume_after_;    ///< by WorkList
    std::map<Uuid, Position> waiting_queues_; ///< where their scans continue
    SteadyTime next_cleanup_ = SteadyTime::min();
    LatencyHistogram step_duration_;

    mutable std::mutex mutex_;
    Stats stats_;
};

} // namespace queen::broker
