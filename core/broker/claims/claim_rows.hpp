// How the rows of a claim statement become a ClaimResult.
#pragma once
#include "broker/claims/backlog.hpp"
#include "broker/claims/claimed_segments.hpp"
#include "broker/claims/completion.hpp"

#include <algorithm>

namespace queen::broker {

/// A pop that was served has a row with candidate 0 or rows for each candidate that it reached.
struct ClaimRow {
    std::size_t pop, candidate; ///< from 1
    std::optional<std::string> queue, partition;
    Uuid partition_id;
    std::optional<std::string> verdict;
    std::optional<std::chrono::milliseconds> lease_ms;
    std::optional<std::int64_t> last_offset;
    std::optional<bool> registered, conflates, conflict;
    std::optional<std::chrono::seconds> delay_s, window_s;
    std::optional<std::chrono::milliseconds> min_wait_ms;
    std::optional<std::int64_t> batch_start, batch_end, base_offset, messages, bytes;
    std::optional<std::int32_t> attempt;
    store::OffsetRanges offsets;
    std::optional<std::int32_t> priority, waiting_priority;
    std::vector<ClaimedJob> jobs;
    std::optional<std::int32_t> failures;
    QUEEN_SQL_ROW(claimed_v2, pop, candidate, queue, partition, partition_id, verdict, lease_ms,
                  last_offset, registered, conflates, conflict, delay_s, window_s, min_wait_ms,
                  batch_start, batch_end, base_offset, messages, bytes, attempt, offsets, priority,
                  waiting_priority, jobs, failures)
};

/// A row of log_consume_v3, which has one of the first three.
struct ConsumedRow {
    std::optional<AckEffect> ack;
    std::optional<ClaimRow> claim;
    std::optional<SegmentRow> segment;
    bool follows_expiry; ///< the previous lease of the claim's messages has expired
};

/// The columns of a ConsumedRow, from the row `r` of a function and the pop of its claim.
#define QUEEN_CONSUMED_ROW(pop)                                                                    \
    "r.*, case when (r.claim).attempt > 1 then queen.follows_expiry_v1(r.claim, (" pop             \
    ").consumer_group) else false end"

/// Moves the segments of a result to `segments`, and returns the rows that have a claim in the
/// order of delivery.
template <class Row, class Consumed = std::identity>
std::vector<const Row*> read_claims(std::vector<Row>& rows, ClaimedSegments& segments,
                                    Consumed consumed = {}) {
    std::vector<const Row*> claims;
    for (Row& row : rows) {
        if (ConsumedRow& parts = std::invoke(consumed, row); parts.segment) {
            segments.add(std::move(*parts.segment));
        } else if (parts.claim) {
            claims.push_back(&row);
        }
    }
    std::ranges::sort(claims, {}, [&](const Row* row) {
        const ClaimRow& claim = *std::invoke(consumed, *row).claim;
        return std::tuple(claim.candidate, -claim.priority.value_or(0), claim.batch_start);
    });
    return claims;
}

/// Adds a row to the result of its pop. sql/functions/pop/claim.sql and deliveries/claim.sql
/// explain the verdicts.
void add_row(std::optional<ClaimResult>& result, const ConsumedRow& consumed,
             ClaimedSegments& segments, bool auto_ack, const Load& load = {});

} // namespace queen::broker
