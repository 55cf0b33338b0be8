#include "broker/pop/held_back.hpp"

#include <algorithm>

namespace queen::broker {

std::chrono::milliseconds HeldBack::add(const Batch& batch, SteadyTime now) {
    // Guesses. A short time lets a broker that has the key deliver a few messages soon.
    constexpr std::chrono::milliseconds kShortest{1'000}, kPerMessage{50};
    constexpr std::chrono::milliseconds kLongestReport{60'000};
    // A message is visible again only after this broker's clock says so.
    constexpr std::chrono::milliseconds kSlack{500};

    const std::lock_guard lock(mutex_);
    std::erase_if(scopes_, [&](const auto& each) {
        return each.second.batches.rbegin()->first + kSlack <= now;
    });
    queues_.insert(batch.queue_key);
    auto& [batches, messages, reported_until] = scopes_[batch.scope];
    for (; !batches.empty() && batches.begin()->first <= now; batches.erase(batches.begin())) {
        messages -= batches.begin()->second;
    }
    messages += batch.messages;
    const auto time = std::min(kShortest + kPerMessage * (messages - 1),
                               std::chrono::ceil<std::chrono::milliseconds>(batch.longest));
    batches.emplace(now + time, batch.messages);
    reported_until = std::max(reported_until, now + std::min(time, kLongestReport) + kSlack);
    last_reported_ = std::max(last_reported_.load(), reported_until);
    return time;
}

bool HeldBack::contains(const std::string& scope, SteadyTime now) const {
    const std::lock_guard lock(mutex_);
    const auto found = scopes_.find(scope);
    return found != scopes_.end() && now < found->second.reported_until;
}

bool HeldBack::lacks_key_of(const std::string& queue_key) const {
    const std::lock_guard lock(mutex_);
    return queues_.contains(queue_key);
}

} // namespace queen::broker
