#pragma once
#include "base/clock.hpp"

#include <chrono>
#include <map>
#include <mutex>
#include <string>

namespace queen {

/// Limits a repeated log line to one per key and interval.
/// Locks: `mutex_` is a leaf.
/// @thread any
class LogThrottle {
public:
    explicit LogThrottle(std::chrono::seconds interval) : interval_(interval) {}

    bool allow(const std::string& key, SteadyTime now) {
        const std::lock_guard lock(mutex_);
        SteadyTime& next = next_.try_emplace(key, now).first->second;
        if (now < next) {
            return false;
        }
        next = now + interval_;
        return true;
    }

private:
    const std::chrono::seconds interval_;
    std::mutex mutex_;
    std::map<std::string, SteadyTime> next_;
};

} // namespace queen
