#pragma once
#include "loading.hpp"
#include "simulated_queue.hpp"

#include <queen/plugin/testing.hpp>

#include <queue>

namespace queen::conformance {

/// Plays one broker between a loaded source and a SimulatedQueue, in virtual time. It follows
/// core/broker/pop/source_poll.cpp, except that a pop takes no time.
class SimulatedBroker final : plugin::Keys {
public:
    using Job = SimulatedQueue::Job;

    /// @param guarded whether the starvation guard runs, with its default limits
    /// @param slots that the workers report
    /// @throws std::runtime_error if the plugin cannot be loaded
    SimulatedBroker(const Target& source, const QueueRules& rules, bool unordered, bool guarded,
                    std::int64_t slots);

    SimulatedQueue& queue() { return queue_; }
    SteadyTime now() const { return clock_.now(); }
    /// When advance() has work to do, or pops that found nothing should try again.
    SteadyTime next_event() const;
    void advance(SteadyTime to);
    /// Replaces the source by a new instance, which knows nothing of the queue.
    void reload();

    void push(std::uint32_t key, std::uint8_t priority);
    std::vector<Job> pop(std::string_view consumer, std::int64_t batch, std::int64_t partitions);
    void ack(const Job& job, std::optional<Nanoseconds> duration,
             std::optional<Nanoseconds> retry_after);

    /// Whether a pop may receive jobs although another consumer's has found none.
    bool may_prefer_consumers() const { return withholds_; }
    /// Whether the source has named a worker for some key.
    bool chose_workers() const;
    /// Describes the source's contract violations; empty for none.
    std::string violations() const { return violations_of(host_); }
    /// A line for each.
    std::string warnings() const;

private:
    using Timed = std::pair<SteadyTime, std::uint32_t>;

    std::span<const queen_weight> weights() const override { return weights_.table(); }
    /// Every ack reaches this broker, so the source's counts are already exact.
    void recount(const Uuid& /*partition_id*/) override {}

    Host load_source();
    void run_reseeds();
    void offer(std::uint32_t key);
    void report_priority(std::uint32_t key);
    std::vector<Job> pop_overdue(bool source_idle, std::int64_t batch, std::int64_t partitions);
    std::vector<Job> pop_offered(std::string_view consumer, std::int64_t batch,
                                 std::int64_t partitions);
    void announce(const SimulatedQueue::Claim& claim);

    const Target target_;
    const std::string key_;
    const plugin::Scope scope_;
    plugin::ManualClock clock_;
    SimulatedQueue queue_;
    SteadyTime tick_at_{};
    SteadyTime poll_at_ = SteadyTime::max();
    std::deque<std::pair<plugin::Ticket, Nanoseconds>> reseeds_;
    std::priority_queue<Timed, std::vector<Timed>, std::greater<>> hidden_;
    Offers offers_; ///< kept for its memory
    bool ignored_weights_ = false;

    SteadyTime audit_at_, audited_at_{}, delivered_at_{};
    SteadyTime next_release_{}; ///< of withheld keys
    std::vector<std::uint32_t> overdue_;
    std::int64_t owed_starts_ = 0; ///< to the source, before the next overdue key

    Host host_;
    std::shared_ptr<plugin::CandidateSource> source_;
    const bool withholds_, wants_backlog_;
    const KeyWeights weights_ = queue_.rules().key_weights();
    const std::int64_t slots_;
};

} // namespace queen::conformance
