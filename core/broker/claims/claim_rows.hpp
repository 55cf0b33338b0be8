// How the rows of a claim statement become a ClaimResult. sql/migrations/120_claim_stages.sql
// explains the fields, and sql/functions/claim/result.sql their values.
#pragma once
#include "broker/claims/claimed_segments.hpp"
#include "broker/claims/claims.hpp"
#include "broker/claims/completion.hpp"
#include "broker/claims/flat_rows.hpp"

namespace queen::broker {

struct ClaimRow {
    std::size_t pop, candidate; ///< from 1
    Uuid partition_id;
    std::string kind;
    std::chrono::milliseconds lease_ms;
    store::OffsetRanges offsets;
    std::int64_t batch_start, batch_end, base_offset, messages;
    std::int32_t attempt, priority, failures;
    std::optional<std::int64_t> run;
    bool follows_expiry;
    std::vector<ClaimedJob> jobs;
    QUEEN_SQL_ROW(granted, pop, candidate, partition_id, kind, lease_ms, offsets, batch_start,
                  batch_end, base_offset, messages, attempt, priority, failures, run,
                  follows_expiry, jobs)
};

struct VerdictRow {
    std::size_t pop, candidate;
    std::string queue, partition;
    Uuid partition_id;
    std::string state;
    bool shared;
    std::optional<bool> drained;
    bool limited;
    std::chrono::milliseconds wait_ms;
    std::optional<std::int64_t> last_offset;
    std::optional<std::int32_t> waiting_priority;
    std::optional<std::uint64_t> backlog;
    std::optional<WallTime> oldest;
    std::optional<std::uint64_t> running;
    std::optional<std::int32_t> running_limit, weight;
    QUEEN_SQL_ROW(verdict, pop, candidate, queue, partition, partition_id, state, shared, drained,
                  limited, wait_ms, last_offset, waiting_priority, backlog, oldest, running,
                  running_limit, weight)
};

struct LimitsRow {
    std::size_t pop;
    bool registered, conflates, conflict;
    std::optional<std::chrono::seconds> delay_s, window_s;
    std::optional<std::chrono::milliseconds> min_wait_ms;
    std::optional<bool> unordered, keyed, limited, rated, weighted;
    std::optional<std::chrono::milliseconds> full_ms;
    QUEEN_SQL_ROW(pop_limits, pop, registered, conflates, conflict, delay_s, window_s, min_wait_ms,
                  unordered, keyed, limited, rated, weighted, full_ms)
};

struct PopRows {
    std::vector<LimitsRow> limits;
    std::vector<VerdictRow> verdicts;
    std::vector<ClaimRow> claims;
    QUEEN_SQL_ROW(pop_result, limits, verdicts, claims)
};

/// The first row of `consume` has all but `segment`, and each other one only that.
struct ConsumedRow {
    std::vector<AckEffect> acks;
    std::optional<PopRows> result;
    std::optional<SegmentRow> segment;
    std::vector<TakenRow> taken;
    std::vector<SegmentRow> segments; ///< of `taken`
    std::optional<TakenKey> key;      ///< of `taken`, if that has no ordering
};

/// Returns the result of each pop; nullopt for one that was not served.
/// @param claims one for each pop; a scan has none
std::vector<std::optional<ClaimResult>> read_claims(std::span<ConsumedRow> rows,
                                                    std::span<const ClaimTerms> pops,
                                                    ClaimedSegments& segments,
                                                    std::span<const ListClaim* const> claims = {});

} // namespace queen::broker
