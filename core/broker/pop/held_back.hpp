#pragma once
#include "base/clock.hpp"

#include <atomic>
#include <chrono>
#include <map>
#include <mutex>
#include <set>
#include <string>

namespace queen::broker {

/// Remembers which messages this broker has hidden because it cannot decrypt them.
///
/// Locks: `mutex_` is a leaf.
/// @thread any
class HeldBack {
public:
    struct Batch {
        std::string queue_key;
        std::string scope; ///< of the pops that would receive it
        std::int64_t messages = 1;
        Nanoseconds longest{}; ///< for which it may be hidden
    };

    /// Records a batch, and returns how long to hide it. That grows with the number of hidden
    /// messages, so the broker spends the same small part of its time on any number of them.
    std::chrono::milliseconds add(const Batch& batch, SteadyTime now);
    /// Whether contains() can be true for any scope. It takes no lock.
    bool has_any(SteadyTime now) const { return now < last_reported_.load(); }
    /// Whether messages of the scope are still hidden, for up to a minute after the last ones. An
    /// empty pop can then name the cause.
    bool contains(const std::string& scope, SteadyTime now) const;
    /// Whether this process has ever lacked a key for the queue. Its keys do not change.
    bool lacks_key_of(const std::string& queue_key) const;

private:
    struct Scope {
        std::multimap<SteadyTime, std::int64_t> batches; ///< their messages, by their end
        std::int64_t messages = 0;
        SteadyTime reported_until{};
    };

    mutable std::mutex mutex_;
    std::map<std::string, Scope> scopes_; ///< each has a batch
    std::set<std::string> queues_;
    std::atomic<SteadyTime> last_reported_{SteadyTime::min()};
};

} // namespace queen::broker
