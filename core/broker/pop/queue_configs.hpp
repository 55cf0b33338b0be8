#pragma once
#include "broker/cache_pruner.hpp"
#include "broker/claims/queue_traits.hpp"
#include "broker/long_polling/queue_holders.hpp"

#include <queen/plugin/candidates.hpp>

#include <atomic>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

namespace queen::broker {

/// Settings of a queue that its pops go by.
struct QueueSettings {
    plugin::QueueConfig visible;         ///< delay and window, and when the store was asked
    Nanoseconds min_pop_wait{0};         ///< minPopWaitTime
    std::optional<QueueTraits> traits{}; ///< nullopt: keep those that are known
};

/// Settings of queues as the store last told them, for decisions that may rest on a value a few
/// seconds old.
/// Locks: `mutex_` is a leaf.
/// @thread any
class QueueConfigs {
public:
    void learn(const std::string& queue_key, const QueueSettings& settings);
    /// nullopt when nothing is known, or what is known is older than `age` at `now`.
    std::optional<QueueSettings> known(const std::string& queue_key, SteadyTime now,
                                       Nanoseconds age) const;
    /// The queue's last known minPopWaitTime, however old, or zero if none is known. Until some
    /// queue sets that option, a call costs one atomic load.
    Nanoseconds min_pop_wait(const std::string& queue_key) const;
    /// The last known ones, however old.
    QueueTraits traits(const std::string& queue_key) const;
    /// The keys of the queues that are known to have weights.
    std::vector<std::string> weighted() const;
    void forget(const std::string& queue_key);
    /// Adds the tenants of whose queues something is known. Locks for a part at a time.
    void add_holders(QueueHolders& holders) const;

    static constexpr std::size_t kMaxQueues = CachePruner::kMaxSize;

private:
    std::atomic<bool> any_min_pop_wait_{false}; ///< set once, never cleared
    mutable std::mutex mutex_;
    std::unordered_map<std::string, QueueSettings> settings_;
    CachePruner pruner_;
};

} // namespace queen::broker
