#include "broker/pop/poll.hpp"

#include "base/json/json.hpp"
#include "broker/candidates/sources.hpp"
#include "broker/long_polling/announce.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

/// A pop may wait this long for a connection whatever its timeout. Otherwise a short timeout could
/// never claim on a busy broker.
constexpr std::chrono::seconds kMinConnectionWait{1};

std::vector<plugin::WaitingPriority> priorities_left(const ClaimResult& result) {
    std::vector<plugin::WaitingPriority> priorities;
    for (const CandidateState& state : result.states) {
        if (state.waiting_priority > 0) {
            priorities.push_back({state.partition, state.partition_id, state.waiting_priority});
        }
    }
    return priorities;
}

} // namespace

Polled poll_while_paused(PopState& pop) {
    const Poll poll(pop);
    if (poll.wants_only_new_messages() &&
        !pop.context.seeded.conflates(pop.key, pop.request.group).has_value()) {
        QUEEN_CHECK(subscribe(pop.context.database, pop.request, "new", poll.deadline()));
    }
    pop.info.paused = true;
    co_return PollOutcome{.over = true};
}

void Poll::choose_size(const std::optional<plugin::Readiness>& ready, bool conflates) {
    if (request.autopilot && !pop.sweeps) {
        size = broker::choose_size(size, *request.autopilot, ready, conflates);
        pop.info.chosen = size;
    }
}

std::optional<PollOutcome> Poll::hold_for_fuller_batch(Nanoseconds time,
                                                       std::optional<std::uint64_t> ready) {
    const auto until = request.wait && !pop.sweeps
                           ? pop.fill.until(time, size.batch, ready, context.clock.now())
                           : std::nullopt;
    if (!until) {
        return std::nullopt;
    }
    return PollOutcome{.hold_until = until, .need = static_cast<std::uint64_t>(size.batch)};
}

std::optional<PollOutcome> Poll::wait_for_room() const {
    const auto until = full_until_ || !request.wait
                           ? full_until_
                           : context.announcer.full_queues().full_until(pop.key, request.group,
                                                                        context.clock.now());
    return until ? std::optional(PollOutcome{.next_due = *until}) : std::nullopt;
}

bool Poll::wants_only_new_messages() const {
    return request.subscription.mode == Subscription::Mode::fresh &&
           request.group != kQueueModeGroup;
}

SteadyTime Poll::deadline() const {
    const auto now = context.clock.now();
    const auto longest = now + context.options.wait;
    return request.wait ? std::min(longest, std::max(pop.deadline, now + kMinConnectionWait))
                        : longest;
}

ClaimTerms Poll::terms() const {
    return {.tenant = request.tenant,
            .consumer_group = request.group,
            .lease = pop.lease_id,
            .messages = size.batch,
            .partitions = size.partitions,
            .bytes = pop.byte_limit(),
            .lease_seconds = request.lease_seconds,
            .auto_ack = request.auto_ack,
            .subscription_mode = request.subscription.sql_mode(),
            .subscription_from = request.subscription.sql_from(),
            .conflate = request.conflation,
            .max_deliveries = request.max_deliveries};
}

Task<Result<ClaimResult>> Poll::claim(Task<Result<ClaimResult>> statement) {
    claimed_at = context.clock.now();
    FullQueues& full = context.announcer.full_queues();
    const std::uint64_t version = full.version();
    auto result = co_await statement;
    if (!result) {
        co_return result;
    }
    // Sources get the settings before the verdicts, because delay and window change what "empty"
    // means. A discovery spans queues and has no settings.
    if (request.shape != PopRequest::Shape::discovery) {
        const plugin::QueueConfig config{result->delay, result->window, claimed_at};
        context.configs.learn(pop.key, {config, result->min_pop_wait, result->traits});
        const auto priorities = priorities_left(*result);
        for (const auto& entry : context.sources.all()) {
            entry.source->configured(scope().queue, config);
            if (!priorities.empty()) {
                entry.source->prioritized(scope().queue, request.group, priorities);
            }
        }
        context.shared.claimed(scope(), *result);
        full_until_.reset();
        if (const auto left = result->full_for; left && result->exhausted.empty()) {
            full_until_ =
                full.note_full(pop.key, request.group, version, context.clock.now(), *left);
        }
    }
    for (const ClaimedPartition& batch : result->exhausted) {
        co_await remove_exhausted(batch);
    }
    pop.info.conflates = result->conflates;
    pop.info.conflict = result->conflation_conflict;
    pop.info.limited = pop.info.limited || (result->traits && result->traits->limited);
    pop.conflation_known = true;
    co_return result;
}

Task<Result<ClaimResult>> Poll::claim_among(std::span<const std::string> partitions,
                                            ClaimTerms wanted, ClaimCounts counts) {
    return claim(context.batches.claim({.terms = std::move(wanted),
                                        .queue = request.queue,
                                        .partitions = partitions,
                                        .counts = counts.counts,
                                        .ignores_priorities = counts.ignores_priorities,
                                        .pinned = request.shape == PopRequest::Shape::pinned,
                                        .shared = context.shared.knows(scope()),
                                        .on_stall = counts.on_stall},
                                       deadline()));
}

Task<Result<ClaimResult>> Poll::claim_by_scan(ClaimTerms wanted, Scan extent) {
    return claim(
        broker::claim_by_scan(context.database, request, std::move(wanted), extent, deadline()));
}

Task<> Poll::remove_exhausted(const ClaimedPartition& batch) {
    if (!context.options.remove_exhausted) {
        co_return;
    }
    const Exhausted messages{request.tenant, request.group, pop.lease_id, batch};
    const auto removed = co_await context.options.remove_exhausted(messages);
    if (removed) {
        pop.removed_exhausted = true;
        context.activity->pop.exhausted.add(batch.messages());
    } else if (context.options.warn) {
        context.options.warn("could not remove messages that reached maxDeliveries queue=" +
                             json::quoted(batch.queue) + " group=" + json::quoted(request.group) +
                             " reason=" + json::quoted(removed.error().message));
    }
}

void Poll::add_to_batch(ClaimedPartition partition) {
    --size.partitions;
    for (const auto& segment : partition.segments) {
        size.batch -= static_cast<std::int32_t>(segment.take);
        pop.max_bytes -= static_cast<std::int64_t>(segment.size());
    }
    if (partition.last_delivery) {
        size.batch = 0;
    }
    pop.partitions.push_back(std::move(partition));
}

void Poll::add_to_batch(ClaimResult& result) {
    const auto sources = context.sources.all();
    for (auto& partition : result.partitions) {
        for (const auto& entry : sources) {
            entry.source->learn(scope().queue, partition.partition, partition.partition_id);
        }
        partition.queue = request.queue;
        add_to_batch(std::move(partition));
    }
}

PollOutcome Poll::deliver(ClaimResult& result, bool more) {
    add_to_batch(result);
    return {.took = true, .more = more};
}

std::optional<PollOutcome> Poll::hold_while_loading() const {
    constexpr std::chrono::milliseconds kPause{20}; // unless something wakes the pop first
    const auto now = context.clock.now();
    if (!pop.loading_until) {
        pop.loading_until = std::min(now + plugin::kMaxLoadingWait, pop.deadline);
    }
    return now < *pop.loading_until ? std::optional(PollOutcome{.hold_until = now + kPause})
                                    : std::nullopt;
}

} // namespace queen::broker
