#pragma once
#include "broker/pop/pop_state.hpp"

namespace queen::broker {

using Polled = Task<Result<PollOutcome>>;

// Each of these is one attempt to get messages. It adds what it claims to `pop.partitions`, also if
// it then fails.

/// Polls a whole queue, with candidates from the queue's CandidateSource.
/// @param known_pending the database has just found messages for the group
Polled poll_queue(PopState& pop, bool known_pending);
/// Polls the partition that the client names.
Polled poll_partition(PopState& pop, bool again);
/// Polls the queues that match a namespace and task.
Polled poll_labels(PopState& pop, bool again);
/// Claims nothing, but records the start of a group that wants only new messages.
Polled poll_while_paused(PopState& pop);

/// The steps that all polls share.
class Poll {
public:
    explicit Poll(PopState& state)
        : pop(state), context(state.context), request(state.request),
          size(state.sweeps ? kSweep : PopSize{request.batch, request.partitions}) {}

    /// Chooses the batch size, if the client left that to the broker.
    void choose_size(const std::optional<plugin::Readiness>& ready, bool conflates);
    /// Holds the pop briefly while its messages are out of reach, because the source is loading or
    /// another pop is registering the group. @return nullopt once it has been held for too long
    std::optional<PollOutcome> hold_while_loading() const;
    /// The outcome of the poll, if the pop should wait for a fuller batch.
    /// @param ready the number of pending messages, if it is known
    std::optional<PollOutcome> hold_for_fuller_batch(Nanoseconds time,
                                                     std::optional<std::uint64_t> ready);
    /// The outcome of the poll, if the queue is at its limit. Only a waiting pop goes by what other
    /// pops have found.
    std::optional<PollOutcome> wait_for_room() const;
    /// Whether the start of a new group depends on the time of its first pop.
    bool wants_only_new_messages() const;

    /// The limit of the wait for a database connection.
    SteadyTime deadline() const;
    /// The limits that remain for the next claim.
    ClaimTerms terms() const;
    /// Claims among partitions of the request's queue. See ListClaim for the arguments.
    Task<Result<ClaimResult>> claim_among(std::span<const std::string> partitions,
                                          ClaimTerms wanted, ClaimCounts counts = {});
    Task<Result<ClaimResult>> claim_by_scan(ClaimTerms wanted, Scan extent);

    /// Adds a partition to the pop's batch, and subtracts it from the limits of later claims.
    void add_to_batch(ClaimedPartition partition);
    /// The same for all partitions of a claim. Tells the sources their ids.
    void add_to_batch(ClaimResult& result);
    /// Adds a claim to the batch. @param more another waiting pop may find messages too
    PollOutcome deliver(ClaimResult& result, bool more);
    bool batch_is_full() const {
        return size.batch <= 0 || size.partitions <= 0 || pop.max_bytes <= 0;
    }

    plugin::Scope scope() const {
        return {{pop.key, request.tenant, request.queue}, request.group};
    }

    PopState& pop;
    PopContext& context;
    const PopRequest& request;
    PopSize size;
    SteadyTime claimed_at{}; ///< when the latest claim was sent

private:
    static constexpr PopSize kSweep{1'000, 100}; ///< a guess

    /// Runs a claim, and passes the queue's settings to the sources. Removes exhausted messages.
    Task<Result<ClaimResult>> claim(Task<Result<ClaimResult>> statement);
    Task<> remove_exhausted(const ClaimedPartition& batch);

    std::optional<SteadyTime> full_until_; ///< by the latest claim
};

} // namespace queen::broker
