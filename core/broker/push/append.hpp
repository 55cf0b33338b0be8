// The statements that write segments and maintain their dedup index.
#pragma once
#include "base/task.hpp"
#include "broker/push/push_types.hpp"
#include "store/arguments.hpp"

#include <span>

namespace queen::store {
class Database;
}

namespace queen::broker {

/// A segment as the SQL functions take it. A vector of these becomes eleven array arguments.
struct SegmentArguments {
    store::Text queue;
    store::Text partition;
    store::Bytea hashes;
    std::int64_t verified;
    store::Bytea blob;
    Uuid range_partition;
    Offset range_from;
    Offset range_upto;
    WallTime range_at;
    bool encrypted;
    std::string suspects;
};

/// The result refers to `segments`.
std::vector<SegmentArguments> segment_arguments(std::span<const PushSegment> segments);
/// The number of messages in each segment.
std::vector<std::int32_t> segment_counts(std::span<const PushSegment> segments);

/// A row that log_append_v1 returns.
struct AppendRow {
    std::size_t position; ///< of the segment, from 1
    std::string status;
    Uuid partition_id;
    Offset base;
    WallTime created_at;
    std::chrono::seconds window;
    bool trusted;
    Offset tip;
    std::optional<WallTime> tip_at;
    std::optional<std::string> above, below;
    std::vector<std::uint32_t> repeated_frames;
    std::vector<Offset> original_offsets;
};

/// The outcomes of an append, in the order of its segments.
Result<std::vector<PushOutcome>> append_outcomes(std::vector<AppendRow> rows, std::size_t segments);

/// The SQLSTATE of an append in waiting mode that did not get its locks in time.
inline constexpr std::string_view kLockNotAvailable = "55P03";

/// Whether one bad segment can be the cause of a failed append.
inline bool is_permanent(const Error& error) {
    return error.code == Errc::store_failed || error.code == Errc::invalid_argument;
}

/// Appends segments of distinct partitions in one transaction. In waiting mode, they belong to one
/// tenant. The outcomes are in the order of the segments.
Task<Result<std::vector<PushOutcome>>>
append_segments(store::Database& database, std::span<const PushSegment> segments, AppendMode mode);

/// Deletes one batch of expired entries from the dedup index. @return whether there may be more
Task<Result<bool>> purge_dedup_index(store::Database& database);

} // namespace queen::broker
