#include "broker/claims/claim_rows.hpp"

#include "broker/claims/backlog.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// A pop has several rows if it has passed through a scan, or through partitions of both ack modes.
void add_limits(std::optional<ClaimResult>& result, const LimitsRow& row) {
    if (!result) {
        result = {.registered = row.registered,
                  .delay = row.delay_s.value_or(seconds{0}),
                  .window = row.window_s.value_or(seconds{0}),
                  .min_pop_wait = row.min_wait_ms.value_or(milliseconds{0}),
                  .conflates = row.conflates,
                  .conflation_conflict = row.conflict,
                  .has_queue = row.delay_s.has_value()};
    }
    if (row.unordered) {
        result->unordered = *row.unordered && !row.conflates;
        result->traits = {*row.unordered, row.keyed.value(), row.limited.value(), row.rated.value(),
                          row.weighted.value()};
        result->full_for = row.full_ms;
    }
}

/// Sources forget a partition that cannot deliver, and SharedPartitions offers it again. They would
/// forget its priority too, so they keep one that has any.
bool is_forgotten(const VerdictRow& row) {
    return row.waiting_priority.value_or(0) == 0;
}

/// Appends a claim's messages to the batch of its partition.
void add_claim(ClaimResult& result, const VerdictRow& verdict, ClaimRow& row, bool auto_ack,
               ClaimedSegments& segments) {
    using Mode = ClaimedPartition::Mode;
    const auto& ranges = row.offsets.ranges;
    const bool exhausted = row.kind == "exhausted";
    const bool is_leased = !auto_ack || exhausted || row.kind == "unconfirmed";
    auto& batches = exhausted ? result.exhausted : result.partitions;
    if (batches.empty() || batches.back().partition_id != row.partition_id) {
        batches.push_back({.queue = verdict.queue,
                           .partition = verdict.partition,
                           .partition_id = row.partition_id,
                           .mode = ranges.empty()   ? Mode::cumulative
                                   : verdict.shared ? Mode::shared
                                                    : Mode::individual,
                           .lease_left = is_leased ? std::optional(row.lease_ms) : std::nullopt,
                           .drained = verdict.drained == true && is_forgotten(verdict)});
    }
    ClaimedPartition& batch = batches.back();
    batch.last_delivery = row.kind == "last";
    for (ClaimedJob& job : row.jobs) {
        batch.jobs.emplace(Offset(job.offset), std::move(job));
    }
    const OffsetRange whole{Offset{row.batch_start}, Offset{row.batch_end}};
    for (const auto& range : ranges.empty() ? std::span(&whole, 1) : std::span(ranges)) {
        segments.cut(batch, range, row.attempt, row.priority, row.failures);
    }
    if (row.follows_expiry) {
        batch.expired.insert(batch.expired.end(), ranges.begin(), ranges.end());
    }
    if (row.kind == "interrupted") {
        batch.interrupted.insert(batch.interrupted.end(), ranges.begin(), ranges.end());
    }
    if (ranges.empty() && !result.conflates && !result.traits) {
        result.traits.emplace();
    }
}

CandidateState state_of(VerdictRow& row, bool with_load, const ClockPair& now) {
    using Kind = CandidateState::Kind;
    const bool locked = row.state == "locked";
    CandidateState state{.kind = row.state == "took"                                ? Kind::took
                                 : row.state == "leased" || (locked && !row.shared) ? Kind::leased
                                                                                    : Kind::empty,
                         .partition = std::move(row.partition),
                         .partition_id = row.partition_id,
                         .shared = row.shared,
                         .left = row.wait_ms,
                         .locked = locked,
                         .waiting_priority = row.waiting_priority.value_or(0)};
    if (with_load && row.backlog) {
        const bool hidden =
            row.shared && !locked && (state.kind == Kind::empty || row.drained == true);
        state.backlog = {hidden && is_forgotten(row) ? 0 : *row.backlog,
                         now.steady_time(row.oldest.value())};
    }
    if (with_load && row.running) {
        state.running = {.partition_id = row.partition_id,
                         .jobs = *row.running,
                         .weight = static_cast<std::uint32_t>(row.weight.value_or(1)),
                         .limit = static_cast<std::uint32_t>(row.running_limit.value_or(0))};
    }
    return state;
}

void read_general(PopRows& rows, std::span<const ClaimTerms> pops, ClaimedSegments& segments,
                  std::vector<std::optional<ClaimResult>>& results) {
    auto& [limits, verdicts, claims] = rows;
    for (const LimitsRow& row : limits) {
        add_limits(results.at(row.pop - 1), row);
    }
    std::ranges::sort(verdicts, {}, &VerdictRow::candidate);
    std::ranges::sort(claims, {}, [](const ClaimRow& row) {
        return std::tuple(row.candidate, -row.priority, row.batch_start);
    });
    const ClockPair now;
    auto claim = claims.begin();
    for (VerdictRow& verdict : verdicts) {
        ClaimResult& result = results.at(verdict.pop - 1).value();
        const ClaimTerms& pop = pops[verdict.pop - 1];
        const std::size_t batches = result.partitions.size();
        for (; claim != claims.end() && claim->candidate == verdict.candidate; ++claim) {
            add_claim(result, verdict, *claim, pop.auto_ack, segments);
        }
        result.unordered =
            result.unordered || verdict.shared; // a cursor may still have the former mode
        if (verdict.state == "pending") {
            result.pending_queues.push_back(std::move(verdict.queue));
        } else if (verdict.state != "took" || result.partitions.size() > batches) {
            result.states.push_back(state_of(verdict, pop.wants_load, now));
        }
    }
}

} // namespace

std::vector<std::optional<ClaimResult>> read_claims(std::span<ConsumedRow> rows,
                                                    std::span<const ClaimTerms> pops,
                                                    ClaimedSegments& segments,
                                                    std::span<const ListClaim* const> claims) {
    std::vector<std::optional<ClaimResult>> results(pops.size());
    if (rows.empty()) {
        return results;
    }
    ConsumedRow& first = rows.front();
    for (SegmentRow& segment : first.segments) {
        segments.add(std::move(segment));
    }
    for (ConsumedRow& row : rows.subspan(1)) {
        segments.add(std::move(row.segment).value());
    }
    read_taken(first.taken, first.key, claims, segments, results);
    if (first.result) {
        read_general(*first.result, pops, segments, results);
    }
    for (std::size_t i = 0; i < pops.size(); ++i) {
        if (results[i]) {
            segments.fill(pops[i].tenant.text, *results[i]);
        }
    }
    return results;
}

} // namespace queen::broker
