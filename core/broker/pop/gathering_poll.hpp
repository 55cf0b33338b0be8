#pragma once
#include "broker/pop/poll.hpp"

namespace queen::broker {

/// The part of a poll that applies `gather`. It does nothing for a pop without that parameter.
class GatheringPoll {
public:
    explicit GatheringPoll(Poll& poll);

    /// Whether the claims that are under way will probably leave nothing for this pop.
    bool has_caught_up() const noexcept { return view_.caught_up_at.has_value(); }
    /// The outcome of the poll, if it should wait for more messages.
    /// @param ready their number, if the source counts them
    /// @param may_gather false if only the queue's minPopWaitTime can hold this poll
    std::optional<PollOutcome> hold(std::optional<std::uint64_t> ready,
                                    std::uint64_t ready_partitions, bool may_gather);
    /// Reports what the poll has added to the pop's batch.
    /// @param ordered_source see GatheringGroup::Claim
    void finish(std::shared_ptr<plugin::CandidateSource> ordered_source) const;

private:
    Poll& poll_;
    GatheringGroup::View view_;
    std::uint64_t ready_ = 0, ready_partitions_ = 0;
};

} // namespace queen::broker
