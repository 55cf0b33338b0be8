// The statements on the staging table that queen.enqueue fills (sql/functions/enqueue/relay.sql).
#pragma once
#include "base/task.hpp"
#include "broker/push/push_types.hpp"
#include "broker/timers/timer_op.hpp"
#include "model/job_fields.hpp"
#include "store/fields.hpp"

#include <compare>
#include <span>

namespace queen::store {
class Database;
}

namespace queen::broker {

/// A partition by its names, or a whole queue if `partition` is empty.
struct StagingTarget {
    std::string tenant, queue, partition;
    friend std::strong_ordering operator<=>(const StagingTarget&, const StagingTarget&) = default;
};

struct StagedMessage {
    std::int64_t id;
    std::string transaction_id; ///< empty: none was given
    std::string headers;        ///< a JSON object, or empty
    std::string payload;
    JobFields job;
    std::optional<WallTime> deliver_at;
    Debounce debounce{};
};

/// The oldest staged messages of one partition, in order.
struct StagedPartition {
    StagingTarget target;
    bool encrypted = false;    ///< the queue's setting
    bool deduplicates = false; ///< the queue has a dedup window
    std::vector<StagedMessage> messages{};
    std::vector<StagedMessage> delayed{}; ///< these become timers
};

struct StagedBatch {
    std::vector<StagedPartition> partitions;
    bool truncated = false; ///< a limit ended it, so more messages may be waiting
};

struct StagingProbe {
    bool any;  ///< a message is visible
    bool used; ///< the table has had a row since it was created, restored or compacted
};

/// Costs much less than a read that finds nothing.
Task<Result<StagingProbe>> probe_staging(store::Database& database);

/// Reads the oldest visible messages, except those for `skipped`. It locks nothing.
/// @param bytes the last message may exceed it
Task<Result<StagedBatch>> read_staged(store::Database& database, std::int32_t messages,
                                      std::int64_t bytes, std::span<const StagingTarget> skipped);

/// Where a staged row is in the segments of an append. Rows that repeat an id may share a frame.
struct StagedRow {
    std::int64_t id;
    std::int32_t segment; ///< from 1
    std::int32_t frame;   ///< from 0; with -1, the row stays if it is a duplicate
    QUEEN_SQL_ROW(staged_frame, id, segment, frame)
};

/// Like append_segments(), and deletes the rows that were stored or are duplicates in the same
/// transaction. It is therefore safe to repeat after any error.
/// @return nullopt if nothing was done, because another broker is relaying or a row is gone
Task<Result<std::optional<std::vector<PushOutcome>>>>
append_staged(store::Database& database, std::span<const StagedRow> rows,
              std::span<const PushSegment> segments, AppendMode mode);

struct DelayedRow {
    std::int64_t id;
    bool keeps_duplicate; ///< the row stays if it is a duplicate
};

/// Replaces staged rows with timers in one transaction, and skips those that are gone.
/// @param timers staged by Timers::stage(), one for each row
Task<Result<std::vector<TimerVerdict>>> schedule_staged(store::Database& database,
                                                        std::string_view tenant,
                                                        std::span<const DelayedRow> rows,
                                                        std::span<const TimerOp> timers);

struct StagingBacklog {
    std::int64_t messages = 0; ///< counted up to 100,000
    std::chrono::milliseconds oldest{0};
};

Task<Result<StagingBacklog>> read_staging_backlog(store::Database& database);

} // namespace queen::broker
