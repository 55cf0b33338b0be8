#pragma once
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/cache_pruner.hpp"
#include "broker/claims/claim_result.hpp"

#include <atomic>
#include <map>
#include <mutex>
#include <set>
#include <span>

namespace queen::store {
class Database;
}

namespace queen::broker {

class Announcer;

/// Adapts the candidate sources to queues without ordering, whose partitions serve many pops at
/// once.
///
/// A source without counts offers a partition to one pop at a time. This class remembers what was
/// offered, so that other pops can join the claim. A source also holds a leased partition back,
/// even after a push. A partition whose messages are hidden is therefore reported as empty, and
/// this class offers it to the source again when a message may be visible. Until then it costs
/// nothing: whoever ends the wait early announces that.
///
/// Losing this state only delays a delivery until the next reseed.
/// Locks: `mutex_` is taken before that of the ticker.
/// @thread any
class SharedPartitions {
public:
    SharedPartitions(store::Database& database, Announcer& announcer, Workers& workers,
                     Ticker& ticker, const Clock& clock)
        : database_(database), announcer_(announcer), workers_(workers), ticker_(ticker),
          clock_(clock) {}

    /// Whether a recent claim has shown that the queue has no ordering.
    bool knows(const plugin::Scope& scope);
    /// Notes the candidates that a pop has taken from its source.
    void offered(const plugin::Scope& scope, std::span<const std::string> partitions, bool counted);
    /// The partitions that other pops are claiming, or that had more messages at their last claim.
    /// Empty unless the queue is known to have no ordering, and its source gives no counts.
    std::vector<std::string> open(const plugin::Scope& scope);
    void claimed(const plugin::Scope& scope, const ClaimResult& result);
    /// For a partition that a scan has found hidden.
    void hide(const plugin::Scope& scope, const Uuid& id, std::string_view name,
              std::chrono::milliseconds left);

private:
    struct Hidden {
        std::string name;
        SteadyTime until;
    };
    struct Group {
        std::string tenant, queue, name;
        bool counted = false;            ///< its source shares partitions by itself
        std::vector<std::string> open{}; ///< the latest last
        std::unordered_map<Uuid, Hidden> hidden{};
        std::set<std::pair<SteadyTime, Uuid>> deadlines{}; ///< of `hidden`
        SteadyTime check_at = SteadyTime::max();           ///< min() while a check is running
        SteadyTime used_at{};
    };

    // These four require mutex_.
    Group* find(const plugin::Scope& scope);
    Group& find_or_add(const plugin::Scope& scope);
    void add_hidden(Group& group, Uuid partition, std::string_view name,
                    std::chrono::milliseconds left);
    void schedule_check(const std::string& key, Group& group);

    Task<> check(std::string key, SteadyTime at);

    store::Database& database_;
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
