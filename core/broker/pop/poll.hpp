#pragma once
#include "base/burst_workers.hpp"
#include "broker/pop/fill_wait.hpp"
#include "broker/pop/pending_probe.hpp"
#include "broker/pop/pop.hpp"
#include "broker/pop/pop_turn.hpp"
#include "broker/pop/seeded_groups.hpp"
#include "broker/pop/starvation_guard.hpp"
#include "model/uuid7.hpp"

#include <atomic>

namespace queen::broker {

/// The services and caches that all pops of a broker share.
struct PopContext {
    Store& store;
    const Sources& sources;
    Announcer& announcer;
    Parking& parking;
    Workers& workers;
    Ticker& ticker;
    const Clock& clock;
    const Pop::Options options;
    const std::shared_ptr<metrics::Activity> activity =
        metrics::Activity::or_own(options.activity, clock);
    BurstWorkers burst{workers, ticker, clock};
    PendingProbe probe{store, clock, options.wait, activity->pop};
    StarvationGuard guard{store, parking, ticker, clock, options.starvation_limit, options.warn};
    SeededGroups seeded{clock};
    QueueConfigs configs{};
    Uuid7 ids{};
    std::atomic<SteadyTime> next_warning{};
};

/// The state of one pop request across its polls.
struct PopState {
    PopState(PopContext& shared, PopRequest pop, std::string lease);

    /// The bytes that the batch can still take. The first call of a poll reserves their memory.
    std::int64_t byte_limit();

    PopContext& context;
    const PopRequest request;
    const std::string key; ///< of the queue
    const std::string lease_id;
    const SteadyTime deadline;               ///< of a waiting pop
    const std::shared_ptr<GroupWatch> watch; ///< of a wildcard pop, unless the guard is off
    std::int64_t max_bytes = context.options.max_bytes;
    std::optional<ResponseBudget::Reservation> memory; ///< from a claim until the pop parks or ends
    std::optional<SteadyTime> loading_until;  ///< when to stop waiting for a source that is loading
    std::vector<std::string> unpolled_queues; ///< of a discovery pop that waits for such a source
    FillWait fill;
    PopBatch batch;
    bool conflation_known = false; ///< a claim has set the conflation flags of `batch`
};

/// One attempt of a pop to get messages. A subclass chooses the candidates, and this class has the
/// steps that do not depend on that. Each step either starts the next one or calls end().
///
/// A poll is owned by the callback of the store call that it is waiting for.
class Poll : public std::enable_shared_from_this<Poll> {
public:
    using End = std::function<void(LookOutcome)>;
    using Step = std::function<void()>;

    Poll(std::shared_ptr<PopState> state, End end);
    virtual ~Poll() = default;

    /// @param again the pop has polled before
    void start(bool again);

protected:
    virtual void run(bool again) = 0;

    /// Chooses the batch size, if the client left that to the broker.
    void choose_size(const std::optional<plugin::Readiness>& ready, bool conflates);
    /// Ends the poll and returns true if the pop should wait for a fuller batch.
    /// @param ready the number of pending messages, if it is known
    bool hold_for_fuller_batch(std::optional<std::uint64_t> ready);
    /// Asks the database whether anything is pending. Runs `next` if so, and ends the poll if not.
    void if_pending(Step next, bool recent_only = false);
    /// Records where the group starts, then runs `next`.
    void subscribe(std::string mode, Step next);
    /// Whether the start of a new group depends on the time of its first pop.
    bool wants_only_new_messages() const;

    Store::Deadline store_deadline() const;
    PopArgs claim_args(bool skip_window = false) const;
    /// Makes the callback of a claim. It ends the poll on an error. Otherwise it passes the queue's
    /// settings to the sources and then runs `next`.
    Done<PopResult> on_claim(std::function<void(PopResult&)> next);

    /// Adds a claimed partition to the pop's batch, and subtracts it from the limits of later
    /// claims.
    void add_to_batch(PoppedPartition partition);
    /// The same for all partitions of a claim. Tells the sources their ids.
    void add_to_batch(PopResult& result);
    bool batch_is_full() const {
        return size_.batch <= 0 || size_.partitions <= 0 || state_->max_bytes <= 0;
    }
    /// Ends the poll with messages. @param more another waiting pop may find some too
    void deliver(PopResult& result, bool more);
    void fail(const Error& error) const;
    /// Messages that are already in the batch are delivered, whatever the outcome.
    void end(LookOutcome outcome) const;

    plugin::Scope scope() const {
        return {{state_->key, request_.tenant, request_.queue}, request_.group};
    }

    const std::shared_ptr<PopState> state_;
    PopContext& context_;
    const PopRequest& request_;
    PopSize size_;
    SteadyTime claimed_at_{}; ///< when the latest claim was sent

private:
    const End end_;
};

/// A poll of one named partition.
std::shared_ptr<Poll> make_pinned_poll(std::shared_ptr<PopState> state, Poll::End end);
/// A poll of a whole queue, with candidates from the queue's CandidateSource.
std::shared_ptr<Poll> make_source_poll(std::shared_ptr<PopState> state, Poll::End end);
/// The same for a queue in which the database has just found messages for the group.
std::shared_ptr<Poll> make_pending_queue_poll(std::shared_ptr<PopState> state, Poll::End end);
/// A poll of the queues that match a namespace and task.
std::shared_ptr<Poll> make_discovery_poll(std::shared_ptr<PopState> state, Poll::End end);

} // namespace queen::broker
