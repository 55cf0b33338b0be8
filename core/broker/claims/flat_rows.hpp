// How the rows of a flat claim become a ClaimResult. sql/migrations/378_flat_claims.sql explains
// the fields.
#pragma once
#include "broker/claims/claimed_segments.hpp"
#include "broker/claims/claims.hpp"

namespace queen::broker {

struct TakenRow {
    std::size_t pop; ///< from 1
    Uuid partition_id;
    std::int64_t first, last;
    std::uint64_t behind;
    std::chrono::milliseconds lease_ms;
    std::optional<WallTime> oldest;
    QUEEN_SQL_ROW(taken, pop, partition_id, first, last, behind, lease_ms, oldest)
};

struct TakenKey {
    bool keyed, weighted;
    std::chrono::milliseconds wait_ms;
    std::optional<std::uint64_t> running;
    std::optional<std::int32_t> running_limit, weight;
    std::vector<ClaimedJob> jobs;
    QUEEN_SQL_ROW(taken_key, keyed, weighted, wait_ms, running, running_limit, weight, jobs)
};

/// Sets the result of each pop that has a row. Those have taken their first candidates.
/// @param claims the pops of the statement; `results` has one element for each
/// @param segments has those of the rows
void read_taken(std::span<const TakenRow> rows, const std::optional<TakenKey>& key,
                std::span<const ListClaim* const> claims, ClaimedSegments& segments,
                std::span<std::optional<ClaimResult>> results);

} // namespace queen::broker
