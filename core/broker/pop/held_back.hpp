#pragma once
#include "base/clock.hpp"

#include <atomic>
#include <chrono>
#include <map>
#include <mutex>
#include <set>
#include <string>

namespace queen::broker {

/// Remembers for which pops this broker has just hidden messages that it cannot decrypt, so that
/// their empty result can name the cause.
///
/// Locks: `mutex_` is a leaf.
/// @thread any
class HeldBack {
public:
    /// Records one more hidden batch, and returns how long to hide it. That grows with the number
    /// of hidden batches, so that pops have the time to reach the messages behind them.
    std::chrono::milliseconds add(const std::string& scope, SteadyTime now);
    /// Whether contains() can be true for any scope. It takes no lock.
    bool has_any(SteadyTime now) const { return now < last_end_.load() + kSlack; }
    bool contains(const std::string& scope, SteadyTime now) const;

private:
    /// A message is visible again only after this broker's clock says so.
    static constexpr std::chrono::milliseconds kSlack{500};

    mutable std::mutex mutex_;
    std::map<std::string, std::multiset<SteadyTime>> ends_; ///< no set is empty
    std::atomic<SteadyTime> last_end_{SteadyTime::min()};
};

} // namespace queen::broker
