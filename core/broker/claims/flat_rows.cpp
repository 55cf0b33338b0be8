#include "broker/claims/flat_rows.hpp"

#include "broker/claims/backlog.hpp"

namespace queen::broker {
namespace {

ClaimResult result_of(const TakenRow& row, const ListClaim& claim, ClaimedSegments& segments) {
    ClaimResult result{.traits = QueueTraits{}};
    ClaimedPartition& batch =
        result.partitions.emplace_back(ClaimedPartition{.queue = std::string(claim.queue),
                                                        .partition = claim.partitions.front(),
                                                        .partition_id = row.partition_id,
                                                        .lease_left = row.lease_ms,
                                                        .drained = row.behind == 0});
    segments.cut(batch, {Offset{row.first}, Offset{row.last}}, 1, 0, 0);
    CandidateState& state =
        result.states.emplace_back(CandidateState{.kind = CandidateState::Kind::took,
                                                  .partition = batch.partition,
                                                  .partition_id = row.partition_id,
                                                  .left = row.lease_ms});
    if (claim.terms.wants_load) {
        const ClockPair now;
        state.backlog = {row.behind,
                         row.oldest ? now.steady_time(*row.oldest) : SystemClock::instance().now()};
    }
    return result;
}

/// @param first the first offset that the statement has taken from the key
void add_key(ClaimResult& result, const TakenRow& row, const TakenKey& key, std::int64_t first) {
    result.unordered = true;
    result.traits = {.unordered = true,
                     .keyed = key.keyed,
                     .limited = key.running_limit.has_value(),
                     .weighted = key.weighted};
    ClaimedPartition& batch = result.partitions.front();
    batch.mode = ClaimedPartition::Mode::shared;
    for (const ClaimedJob& job : key.jobs) {
        if (row.first <= job.offset.value() && job.offset.value() <= row.last) {
            batch.jobs.emplace(job.offset, job);
        }
    }
    CandidateState& state = result.states.front();
    state.shared = true;
    state.left = key.wait_ms;
    if (state.backlog) {
        state.running = {.partition_id = row.partition_id,
                         .jobs = key.running.value_or(0) +
                                 static_cast<std::uint64_t>(row.last - first + 1),
                         .weight = static_cast<std::uint32_t>(key.weight.value_or(1)),
                         .limit = static_cast<std::uint32_t>(key.running_limit.value_or(0))};
    }
}

} // namespace

void read_taken(std::span<const TakenRow> rows, const std::optional<TakenKey>& key,
                std::span<const ListClaim* const> claims, ClaimedSegments& segments,
                std::span<std::optional<ClaimResult>> results) {
    for (const TakenRow& row : rows) {
        auto& result = results[row.pop - 1] = result_of(row, *claims[row.pop - 1], segments);
        if (key) {
            add_key(*result, row, *key, rows.front().first);
        }
    }
}

} // namespace queen::broker
