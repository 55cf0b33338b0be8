#pragma once
#include "load/clients.hpp"
#include "load/workload.hpp"

#include <memory>
#include <random>

namespace queen::bench {

/// A name for a queue or schema that no other run uses.
std::string unique_name();

/// Drives one workload on queues of its own. The phases are prepare(), start(), any number of
/// run_until(), stop() and verify(). Each throws std::runtime_error if the broker stops working.
class Traffic {
public:
    /// @param brokers connections are spread evenly over them
    /// @param stall_timeout how long an untimed phase may go without progress
    Traffic(Workload workload, std::vector<Endpoint> brokers, std::uint64_t seed,
            Nanoseconds stall_timeout);

    /// Creates the queues, partitions and consumer groups, and stores the backlog.
    void prepare();
    /// The first step of prepare(), for a caller that creates the partitions itself.
    void configure_queues();
    /// Resets the statistics and starts the workload's producers and consumers.
    /// @param transports one for each of the first producers; the others use HTTP
    void start(std::span<const Producer::Transport> transports = {});
    bool run_until(SteadyTime deadline, const std::function<bool()>& done) {
        return context_.loop.run_until(deadline, done);
    }
    /// A repeatable alternative to start() and stop(). Resets the statistics, runs the producers
    /// for `duration` and lets the consumers catch up. @return false if they need more than `grace`
    bool burst(Nanoseconds duration, Nanoseconds grace, std::uint64_t seed);
    /// In later bursts, the producers push as fast as the consumers allow.
    void lift_rate(std::int64_t max_backlog) {
        workload_.rate = 0;
        workload_.max_backlog = max_backlog;
    }
    /// Closes every connection. The clients reconnect and repeat their requests.
    void disconnect_clients();
    /// Starts no further batches.
    void request_stop();
    /// Requests a stop and waits for the batches in flight.
    void stop();
    /// Adds a group to each queue, so that verify() also reads every queue from its beginning.
    void add_audit_groups();
    /// Consumes the remaining messages with large pops and checks all groups.
    Verification verify();
    /// Checks all groups now. Messages that are still in a queue count as lost.
    Verification verification() const;
    void delete_queues();

    /// Whether every group has received every message that was sent.
    bool drained() const;
    /// Like drained(), for the groups that run during the timed phase.
    bool consumed() const;
    const Statistics& statistics() const noexcept { return context_.statistics; }
    const std::deque<Group>& groups() const noexcept { return groups_; }

private:
    bool timed(const Group& group) const { return !workload_.transact || !group.last_stage; }
    bool received_all(const Group& group) const;
    void add_group(std::size_t stage, std::string name, bool forwards);
    void store(std::int64_t messages, std::int64_t segment, std::int64_t partitions);
    void start_consumers();
    void start_producers(std::span<const Producer::Transport> transports = {});
    DeliveryMode mode_of(std::size_t stage) const;
    void start_noisy_producer();
    void start_drain();
    bool await_clients();
    void require_clients();
    std::int64_t progress() const;
    const Endpoint& next_broker() const { return brokers_[clients_.size() % brokers_.size()]; }

    Workload workload_;
    const std::vector<Endpoint> brokers_;
    const Nanoseconds stall_timeout_;
    std::mt19937_64 random_;
    std::vector<std::string> queues_; ///< by stage
    bool consuming_ = false;
    ClientContext context_;
    std::deque<Group> groups_;
    /// Finished clients stay here because a timer may still refer to them.
    std::vector<std::unique_ptr<Client>> clients_;
};

} // namespace queen::bench
