#pragma once
#include "base/clock.hpp"
#include "broker/cache_pruner.hpp"

#include <algorithm>
#include <atomic>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>

namespace queen::broker {

/// Remembers the groups that are at their queue's limit, so that their waiting pops park without
/// a claim. The database enforces the limit, so losing this state only costs a claim.
///
/// Locks: `mutex_` is a leaf.
/// @thread any
class FullQueues {
public:
    /// A hint may be lost, so a group that waits for a rate or a hold asks again after this long.
    static constexpr std::chrono::seconds kLongest{30};

    /// Read it before a claim, and pass it to note_full().
    std::uint64_t version() const { return version_; }

    /// Has no effect if the queue may have had room since `version`.
    /// @return when a pop should ask again
    SteadyTime note_full(const std::string& queue_key, const std::string& group,
                         std::uint64_t version, SteadyTime now, Nanoseconds left) {
        const std::lock_guard lock(mutex_);
        in_use_ = true;
        pruner_.prune(queues_, [now](const Queue& old) { return old.noted_at + kUnused < now; });
        // note_room() has skipped an unknown queue, so its first wait is short.
        const auto longest = queues_.contains(queue_key) ? kLongest : std::chrono::seconds{1};
        Queue& queue = queues_[queue_key];
        const SteadyTime until = now + std::min<Nanoseconds>(left, longest);
        queue.noted_at = now;
        if (queue.freed_at <= version) {
            queue.until[group] = until;
        }
        return until;
    }

    void note_room(const std::string& queue_key) {
        if (!in_use_) {
            return;
        }
        const std::lock_guard lock(mutex_);
        if (const auto found = queues_.find(queue_key); found != queues_.end()) {
            found->second.until.clear();
            found->second.freed_at = ++version_;
        }
    }

    std::optional<SteadyTime> full_until(const std::string& queue_key, const std::string& group,
                                         SteadyTime now) const {
        if (!in_use_) {
            return std::nullopt;
        }
        const std::lock_guard lock(mutex_);
        if (const auto queue = queues_.find(queue_key); queue != queues_.end()) {
            if (const auto found = queue->second.until.find(group);
                found != queue->second.until.end() && found->second > now) {
                return found->second;
            }
        }
        return std::nullopt;
    }

private:
    static constexpr std::chrono::minutes kUnused{5};
    struct Queue {
        std::map<std::string, SteadyTime> until; ///< by group
        std::uint64_t freed_at = 0;              ///< a version
        SteadyTime noted_at{};
    };

    std::atomic<bool> in_use_{false}; ///< spares the lock on a broker without limits
    std::atomic<std::uint64_t> version_{0};
    mutable std::mutex mutex_;
    std::unordered_map<std::string, Queue> queues_;
    CachePruner pruner_;
};

} // namespace queen::broker
