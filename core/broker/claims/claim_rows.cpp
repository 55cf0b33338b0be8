#include "broker/claims/claim_rows.hpp"

namespace queen::broker {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

bool is_shared(const ClaimRow& row) {
    return row.verdict == "shared" || row.verdict == "last_shared" || row.verdict == "hidden" ||
           row.verdict == "locked";
}

/// Appends a row's messages to the batch of its partition. Individual delivery has a row for each
/// run.
void add_run(std::vector<ClaimedPartition>& batches, const ClaimRow& row, ClaimedSegments& segments,
             bool auto_ack) {
    using Mode = ClaimedPartition::Mode;
    if (batches.empty() || batches.back().partition_id != row.partition_id) {
        batches.push_back({.queue = row.queue.value(),
                           .partition = row.partition.value(),
                           .partition_id = row.partition_id,
                           .mode = row.verdict == "took" ? Mode::cumulative
                                   : is_shared(row)      ? Mode::shared
                                                         : Mode::individual,
                           .lease_left = auto_ack ? std::nullopt : row.lease_ms});
    }
    ClaimedPartition& batch = batches.back();
    const OffsetRange whole{Offset{row.batch_start.value()}, Offset{row.batch_end.value()}};
    batch.last_delivery = row.verdict == "last" || row.verdict == "last_shared";
    batch.drained =
        !row.waiting_priority && (batch.drained || whole.last.value() >= row.last_offset.value());
    for (const ClaimedJob& job : row.jobs) {
        batch.jobs.emplace(job.offset, job);
    }
    const auto& ranges = row.offsets.ranges;
    for (const auto& range : ranges.empty() ? std::span(&whole, 1) : std::span(ranges)) {
        segments.cut(batch, range, row.attempt.value(), row.priority.value_or(0),
                     row.failures.value_or(0));
    }
}

ClaimResult settings_of(const ClaimRow& row) {
    return {.registered = row.registered.value(),
            .delay = row.delay_s.value_or(seconds{0}),
            .window = row.window_s.value_or(seconds{0}),
            .min_pop_wait = row.min_wait_ms.value_or(milliseconds{0}),
            .conflates = row.conflates.value(),
            .conflation_conflict = row.conflict.value(),
            .has_queue = row.delay_s.has_value()};
}

void add_note(ClaimResult& result, const ClaimRow& row) {
    if (row.verdict == "keyed") {
        result.keyed = true;
    } else if (row.verdict == "limited") {
        result.limited = true;
        result.full_for = row.lease_ms;
    } else if (row.verdict == "held") {
        result.held[row.partition_id] = row.lease_ms.value();
    }
}

} // namespace

void add_row(std::optional<ClaimResult>& result, const ConsumedRow& consumed,
             ClaimedSegments& segments, bool auto_ack, const Load& load) {
    const ClaimRow& row = consumed.claim.value();
    if (!result) {
        result = settings_of(row);
    }
    const bool shared = is_shared(row);
    result->unordered = result->unordered || shared;
    if (row.candidate == 0) {
        add_note(*result, row);
        return;
    }
    if (result->full_for && row.verdict == "leased" && !row.partition_id.known()) {
        return; // the candidate was not visited, and keeps its place
    }
    if (row.verdict == "exhausted") {
        add_run(result->exhausted, row, segments, false);
        return;
    }
    CandidateState state{.partition = row.partition.value(),
                         .partition_id = row.partition_id,
                         .shared = shared,
                         .left = row.lease_ms.value(),
                         .backlog = load.backlog,
                         .locked = row.verdict == "locked",
                         .waiting_priority = row.waiting_priority.value_or(0),
                         .running = load.running};
    // Sources forget a partition that cannot deliver, and SharedPartitions offers it again.
    // They would forget its priority too, so they keep one that has any.
    const bool forgotten = state.waiting_priority == 0;
    const auto held = result->held.find(row.partition_id);
    if (held != result->held.end()) {
        state.left = held->second;
    } else if (shared && row.attempt) { // other messages may be visible before this lease ends
        state.left = std::min<milliseconds>(state.left, seconds{1});
    }
    if (forgotten && state.backlog && (held != result->held.end() || row.verdict == "hidden")) {
        state.backlog->messages = 0;
    }
    if (row.verdict == "leased") {
        state.kind = CandidateState::Kind::leased;
    } else if (row.attempt) {
        state.kind = CandidateState::Kind::took;
        if (!result->states.empty() && result->states.back().partition_id == row.partition_id) {
            result->states.pop_back();
        }
        add_run(result->partitions, row, segments, auto_ack);
        result->partitions.back().drained |= forgotten && held != result->held.end();
        if (consumed.follows_expiry) {
            auto& expired = result->partitions.back().expired;
            expired.insert(expired.end(), row.offsets.ranges.begin(), row.offsets.ranges.end());
        }
    }
    result->states.push_back(std::move(state));
}

} // namespace queen::broker
