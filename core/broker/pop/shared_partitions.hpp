#pragma once
#include "base/workers.hpp"
#include "broker/pop/cache_pruner.hpp"
#include "broker/pop/claim_result.hpp"

#include <atomic>
#include <map>
#include <mutex>
#include <span>

namespace queen::broker {

class Announcer;

/// Adapts the candidate sources to queues without ordering, whose partitions serve many pops at
/// once.
///
/// A source offers a partition to one pop at a time. This class remembers what was offered, so that
/// other pops can join the claim. A source also holds a leased partition back, even after a push. A
/// partition whose messages are hidden is therefore reported as empty, and this class offers it to
/// the source again when a message may be visible.
///
/// Losing this state only delays a delivery until the next reseed.
/// Locks: `mutex_` is taken before that of the ticker.
/// @thread any
class SharedPartitions {
public:
    SharedPartitions(Announcer& announcer, Workers& workers, Ticker& ticker, const Clock& clock)
        : announcer_(announcer), workers_(workers), ticker_(ticker), clock_(clock) {}

    /// Whether a recent claim has shown that the queue has no ordering.
    bool knows(const plugin::Scope& scope);
    /// Notes the candidates that a pop has taken from its source.
    void offered(const plugin::Scope& scope, std::span<const std::string> partitions);
    /// The partitions that other pops are claiming, or that had more messages at their last claim.
    /// Empty unless the queue is known to have no ordering.
    std::vector<std::string> open(const plugin::Scope& scope);
    void claimed(const plugin::Scope& scope, const ClaimResult& result);

private:
    struct Group {
        std::vector<std::string> open;       ///< the latest last
        std::map<Uuid, SteadyTime> rechecks; ///< by partition
        SteadyTime used_at;
    };
    struct Recheck {
        std::string key, tenant, queue, group, partition;
        Uuid partition_id;
        SteadyTime at;
    };

    // These two require mutex_.
    Group* find(const plugin::Scope& scope);
    void schedule(Group& group, const plugin::Scope& scope, const CandidateState& state);

    void offer_again(const Recheck& recheck);

    Announcer& announcer_;
    Workers& workers_;
    Ticker& ticker_;
    const Clock& clock_;
    std::atomic<bool> in_use_{false}; ///< spares the lock on a broker without such queues
    std::mutex mutex_;
    std::unordered_map<std::string, Group> groups_;
    CachePruner pruner_;
};

} // namespace queen::broker
