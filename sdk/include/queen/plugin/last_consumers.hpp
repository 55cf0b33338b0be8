// queen/plugin/last_consumers.hpp - remembers who last received messages from each partition, for
// Withholding::reserved_for() and Withholding::delivered().
#pragma once
#include <queen/plugin/candidates.hpp>

#include <list>
#include <mutex>
#include <string>
#include <unordered_map>

namespace queen::plugin {

/// Locks: `mutex_` is a leaf.
/// @thread any
class LastConsumers {
public:
    /// @param capacity beyond it, the partition with the oldest delivery is forgotten
    explicit LastConsumers(std::size_t capacity) : capacity_(capacity) {}

    /// Empty if none is known.
    std::string of(const Scope& scope, std::string_view partition) const {
        const Key key = key_of(scope, partition);
        const std::lock_guard lock(mutex_);
        const auto found = by_key_.find(key);
        return found == by_key_.end() ? std::string() : found->second->consumer;
    }

    /// An empty `consumer` forgets the partition.
    void record(const Scope& scope, std::string_view partition, std::string_view consumer) {
        const Key key = key_of(scope, partition);
        const std::lock_guard lock(mutex_);
        if (const auto found = by_key_.find(key); found != by_key_.end()) {
            if (found->second->consumer == consumer) {
                ++kept_;
                by_use_.splice(by_use_.begin(), by_use_, found->second);
                return;
            }
            ++moved_;
            by_use_.erase(found->second);
            by_key_.erase(found);
        }
        if (consumer.empty()) {
            return;
        }
        by_use_.push_front({key, std::string(consumer)});
        by_key_.emplace(key, by_use_.begin());
        if (by_use_.size() > capacity_) {
            by_key_.erase(by_use_.back().key);
            by_use_.pop_back();
        }
    }

    void stats(Stats& out) const {
        const std::lock_guard lock(mutex_);
        out.add("assignments", static_cast<double>(by_use_.size()));
        out.add("kept_total", static_cast<double>(kept_));
        out.add("moved_total", static_cast<double>(moved_));
    }

private:
    /// A hash of the scope and the partition. A collision only moves a partition.
    using Key = std::size_t;
    struct Assignment {
        Key key;
        std::string consumer;
    };

    static Key key_of(const Scope& scope, std::string_view partition) {
        constexpr Key kOddMultiplier = 0x9e3779b97f4a7c15;
        Key key = 0;
        for (const std::string_view part : {scope.queue.key, scope.group, partition}) {
            key = key * kOddMultiplier + std::hash<std::string_view>{}(part);
        }
        return key;
    }

    const std::size_t capacity_;
    mutable std::mutex mutex_;
    std::list<Assignment> by_use_; ///< the latest delivery first
    std::unordered_map<Key, std::list<Assignment>::iterator> by_key_;
    std::uint64_t kept_ = 0;
    std::uint64_t moved_ = 0;
};

} // namespace queen::plugin
