// Polls the queues that match a namespace and task. The database lists those that have messages,
// and each of them is then polled through its candidate source until the batch is full.
#include "broker/pop/poll.hpp"

namespace queen::broker {
namespace {

/// Polls one queue with what remains of the pop's limits, under the pop's lease.
Polled poll_part(Poll& poll, std::string queue) {
    PopRequest request = poll.request;
    request.shape = PopRequest::Shape::wildcard;
    request.queue = std::move(queue);
    request.ns = request.task = "";
    request.batch = poll.size.batch;
    request.partitions = poll.size.partitions;
    request.autopilot.reset();
    request.wait = false;

    PopState part(poll.context, std::move(request), poll.pop.lease_id);
    part.max_bytes = poll.pop.byte_limit();
    part.memory.emplace(); // the whole pop holds the reservation
    part.loading_until = poll.pop.loading_until;
    auto outcome =
        co_await (poll.context.paused() ? poll_while_paused(part) : poll_queue(part, true));
    poll.pop.loading_until = part.loading_until;
    poll.pop.removed_exhausted = poll.pop.removed_exhausted || part.removed_exhausted;
    poll.pop.info.limited = poll.pop.info.limited || part.info.limited;
    for (auto& partition : part.partitions) {
        poll.add_to_batch(std::move(partition));
    }
    co_return outcome;
}

} // namespace

Polled poll_labels(PopState& pop, bool again) {
    Poll poll(pop);
    poll.choose_size({}, false);
    auto queues = std::exchange(pop.unpolled_queues, {});
    if (queues.empty() && again && pop.context.options.pending_gate) {
        QUEEN_TRY(const bool pending, pop.context.probe.pending(pop.request));
        if (!pending) {
            co_return PollOutcome();
        }
    }
    if (queues.empty()) {
        QUEEN_TRY(auto listed, poll.claim_by_scan(poll.terms(), Scan::queues));
        queues = std::move(listed.pending_queues);
        if (const auto hold =
                queues.empty() && !listed.registered ? poll.hold_while_loading() : std::nullopt) {
            co_return *hold;
        }
    }
    SteadyTime next_due = SteadyTime::max();
    for (; !queues.empty() && !poll.batch_is_full(); queues.pop_back()) {
        QUEEN_TRY(const PollOutcome outcome, poll_part(poll, queues.back()));
        if (outcome.hold_until || outcome.over) {
            pop.unpolled_queues = std::move(queues);
            pop.info.paused = outcome.over && pop.partitions.empty();
            co_return outcome;
        }
        next_due = std::min(next_due, outcome.next_due);
    }
    co_return PollOutcome{.next_due = next_due};
}

} // namespace queen::broker
