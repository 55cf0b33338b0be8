// Polls the partition that the client names. No candidate source is involved.
#include "broker/pop/poll.hpp"

namespace queen::broker {

Polled poll_partition(PopState& pop, bool again) {
    Poll poll(pop);
    PopContext& context = pop.context;
    const PopRequest& request = pop.request;
    poll.choose_size({}, false);
    if (const auto parked = poll.wait_for_room()) {
        co_return *parked;
    }

    const Nanoseconds wait = context.configs.min_pop_wait(pop.key);
    const bool fills = pop.fill.waits() || (request.wait && wait > Nanoseconds::zero());
    if (!pop.fill.waits() && (fills || (again && context.options.pending_gate))) {
        QUEEN_TRY(const bool pending, context.probe.pending(request));
        if (!pending) {
            co_return PollOutcome();
        }
    }
    // Nothing counts the pending messages here, so minPopWaitTime is waited out in full.
    if (const auto hold = fills ? poll.hold_for_fuller_batch(wait, std::nullopt) : std::nullopt) {
        co_return *hold;
    }

    QUEEN_TRY(auto result, poll.claim_among({&request.partition, 1}, poll.terms()));
    if (!result.partitions.empty()) {
        // With ordering, a lease keeps the group's other pops out of the partition.
        co_return poll.deliver(
            result, result.unordered || (request.auto_ack && !result.partitions.front().drained));
    }
    const bool missing = !result.states.empty() && !result.states.front().partition_id.known();
    if (missing && !result.registered && poll.wants_only_new_messages()) {
        // Every message that this partition will ever have is new to the group.
        QUEEN_CHECK(subscribe(context.database, request, "all", poll.deadline()));
    }
    co_return poll.wait_for_room().value_or(PollOutcome());
}

} // namespace queen::broker
