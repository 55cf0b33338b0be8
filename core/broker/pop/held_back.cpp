#include "broker/pop/held_back.hpp"

#include <algorithm>

namespace queen::broker {

std::chrono::milliseconds HeldBack::add(const std::string& scope, SteadyTime now) {
    // Guesses. A short time lets a broker that has the key deliver the messages soon.
    constexpr std::chrono::milliseconds kShortest{1'000}, kPerBatch{50}, kLongest{60'000};
    const std::lock_guard lock(mutex_);
    std::erase_if(ends_, [now](const auto& each) { return *each.second.rbegin() + kSlack <= now; });
    auto& ends = ends_[scope];
    ends.erase(ends.begin(), ends.upper_bound(now));
    const std::chrono::milliseconds time =
        std::min(kShortest + kPerBatch * std::ssize(ends), kLongest);
    ends.insert(now + time);
    last_end_ = std::max(last_end_.load(), now + time);
    return time;
}

bool HeldBack::contains(const std::string& scope, SteadyTime now) const {
    const std::lock_guard lock(mutex_);
    const auto found = ends_.find(scope);
    return found != ends_.end() && now < *found->second.rbegin() + kSlack;
}

} // namespace queen::broker
