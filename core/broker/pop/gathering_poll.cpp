#include "broker/pop/gathering_poll.hpp"

namespace queen::broker {

GatheringPoll::GatheringPoll(Poll& poll) : poll_(poll) {
    if (poll.pop.gathering) {
        view_ = poll.pop.gathering->view(poll.context.clock.now());
    }
}

std::optional<PollOutcome> GatheringPoll::hold(std::optional<std::uint64_t> ready,
                                               std::uint64_t ready_partitions, bool may_gather) {
    PopState& pop = poll_.pop;
    ready_ = ready.value_or(0);
    ready_partitions_ = ready_partitions;
    const Nanoseconds of_queue = pop.context.configs.min_pop_wait(pop.key);
    // The messages that this pop was held for have gone to another, whose claim it need not join.
    if (of_queue == Nanoseconds::zero() && !ready && has_caught_up() && pop.fill.waits()) {
        pop.fill.end(view_.at);
        return PollOutcome{.next_due = view_.at + pop.request.gather};
    }
    if (of_queue > Nanoseconds::zero() || !may_gather || !ready || !view_.holds) {
        return poll_.hold_for_fuller_batch(of_queue, ready);
    }
    if (pop.fill.began_before(*view_.caught_up_at)) { // another pop has taken those messages
        pop.fill.end(view_.at);
    }
    const bool follows_a_pause = view_.at - *view_.caught_up_at > pop.request.gather;
    if (follows_a_pause && !pop.fill.waits()) {
        return std::nullopt;
    }
    const auto outcome = poll_.hold_for_fuller_batch(pop.request.gather, ready);
    if (outcome) {
        pop.gathering->note_hold();
    }
    return outcome;
}

void GatheringPoll::finish(std::shared_ptr<plugin::CandidateSource> ordered_source) const {
    PopState& pop = poll_.pop;
    if (!pop.gathering || pop.partitions.empty()) {
        return;
    }
    std::uint64_t messages = 0;
    bool drained = true;
    for (const ClaimedPartition& partition : pop.partitions) {
        messages += partition.messages();
        drained = drained && partition.drained;
    }
    // A source may count only one message for each partition of a backlog.
    const bool left_partitions = poll_.batch_is_full() && pop.partitions.size() < ready_partitions_;
    pop.info.gathers = pop.gathering->note_claim(
        view_, {.messages = messages,
                .took_all = drained && messages >= ready_ && !left_partitions,
                .gather = pop.request.gather,
                .ordered_source = std::move(ordered_source)});
}

} // namespace queen::broker
