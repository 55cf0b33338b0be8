#include "broker/pop/claim_rows.hpp"

namespace queen::broker {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

bool is_shared(const ClaimRow& row) {
    return row.verdict == "shared" || row.verdict == "last_shared" || row.verdict == "hidden";
}

/// Appends a row's messages to the batch of its partition. Individual delivery has a row for each
/// run of consecutive messages.
void add_run(std::vector<ClaimedPartition>& batches, ClaimRow& row, bool auto_ack) {
    using Mode = ClaimedPartition::Mode;
    if (batches.empty() || batches.back().partition_id != row.partition_id) {
        batches.push_back({.queue = row.queue.value(),
                           .partition = row.partition.value(),
                           .partition_id = row.partition_id,
                           .mode = row.verdict == "took" ? Mode::cumulative
                                   : is_shared(row)      ? Mode::shared
                                                         : Mode::individual,
                           .lease_left = auto_ack ? std::nullopt : row.lease_left});
    }
    ClaimedPartition& batch = batches.back();
    const std::int64_t start = row.batch_start.value(), end = row.batch_end.value();
    batch.last_delivery = row.verdict == "last" || row.verdict == "last_shared";
    batch.drained = end >= row.last_offset.value();
    for (std::size_t i = 0; i < row.blobs.size(); ++i) {
        const std::int64_t base = row.bases.at(i), first = std::max(base, start);
        batch.segments.push_back(
            {.base = Offset{base},
             .start = static_cast<std::uint32_t>(first - base),
             .take = static_cast<std::uint32_t>(std::min(row.ends.at(i), end) - first + 1),
             .created_at = row.times.at(i),
             .attempt = row.attempt.value(),
             .frames = static_cast<std::uint32_t>(row.ends.at(i) - base + 1),
             .blob = std::move(row.blobs[i])});
    }
}

} // namespace

ClaimResult settings_of(const ClaimRow& row) {
    return {.registered = row.registered.value(),
            .delay = row.delay.value_or(seconds{0}),
            .window = row.window.value_or(seconds{0}),
            .min_pop_wait = row.min_pop_wait.value_or(milliseconds{0}),
            .conflates = row.conflates.value(),
            .conflation_conflict = row.conflict.value()};
}

void add_row(std::optional<ClaimResult>& result, ClaimRow& row, bool auto_ack,
             std::optional<plugin::Backlog> backlog) {
    if (!result) {
        result = settings_of(row);
    }
    const bool shared = is_shared(row);
    result->unordered = result->unordered || shared;
    if (row.candidate == 0) {
        return;
    }
    if (row.verdict == "exhausted") {
        add_run(result->exhausted, row, false);
        return;
    }
    CandidateState state{.partition = row.partition.value(),
                         .partition_id = row.partition_id,
                         .shared = shared,
                         .left = row.lease_left.value(),
                         .backlog = backlog};
    if (row.verdict == "leased") {
        state.kind = CandidateState::Kind::leased;
    } else if (row.attempt) {
        state.kind = CandidateState::Kind::took;
        if (!result->states.empty() && result->states.back().partition_id == row.partition_id) {
            result->states.pop_back();
        }
        add_run(result->partitions, row, auto_ack);
    }
    result->states.push_back(std::move(state));
}

} // namespace queen::broker
