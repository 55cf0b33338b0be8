// How the rows of a claim statement become a ClaimResult.
#pragma once
#include "broker/pop/claim_result.hpp"

#include <algorithm>
#include <functional>

namespace queen::broker {

/// A pop that was served has a row with candidate 0 or a row for each candidate that it reached.
struct ClaimRow {
    std::size_t pop, candidate; ///< from 1
    std::optional<std::string> queue, partition;
    Uuid partition_id;
    std::optional<std::string> verdict;
    std::optional<std::chrono::milliseconds> lease_left;
    std::optional<std::int64_t> last_offset, batch_start, batch_end;
    std::optional<bool> registered, conflates, conflict;
    std::optional<std::chrono::seconds> delay, window;
    std::optional<std::chrono::milliseconds> min_pop_wait;
    std::optional<std::int32_t> attempt;
    // One element for each segment; none if retention deleted them during the claim.
    std::vector<std::int64_t> bases, ends;
    std::vector<WallTime> times;
    std::vector<std::string> blobs; ///< empty for a segment that the broker has
};

/// The rows are sorted here, because sorting them in the database would copy the blobs.
template <class Row, class Claim = std::identity>
std::vector<Row*> by_candidate(std::vector<Row>& rows, Claim claim_of = {}) {
    std::vector<Row*> order(rows.size());
    std::ranges::transform(rows, order.begin(), [](Row& row) { return &row; });
    std::ranges::sort(order, {}, [&](const Row* row) {
        const ClaimRow& claim = std::invoke(claim_of, *row);
        return std::pair(claim.candidate, claim.batch_start);
    });
    return order;
}

/// A result with only the settings of the row's queue and group.
ClaimResult settings_of(const ClaimRow& row);

/// Adds a row to the result of its pop, and takes its blobs. A pop's rows must come in the order of
/// by_candidate(). sql/functions/pop/claim.sql and deliveries/claim.sql explain the verdicts.
void add_row(std::optional<ClaimResult>& result, ClaimRow& row, bool auto_ack,
             std::optional<plugin::Backlog> backlog = {});

} // namespace queen::broker
