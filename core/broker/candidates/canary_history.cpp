#include "broker/candidates/canary_history.hpp"

#include <algorithm>

namespace queen::broker {

std::size_t CanaryHistory::index_of(WallTime minute) {
    return static_cast<std::size_t>(minute.time_since_epoch() / std::chrono::minutes{1}) % kKept;
}

void CanaryHistory::record(const Work& work, WallTime now) {
    const WallTime start = std::chrono::floor<std::chrono::minutes>(now);
    const std::lock_guard lock(mutex_);
    Bucket& bucket = buckets_.at(index_of(start));
    if (bucket.start != start) {
        bucket = {.start = start};
    }
    bucket.work.calls += work.calls;
    bucket.work.messages += work.messages;
    bucket.work.claim_seconds += work.claim_seconds;
    bucket.work.lag_seconds += work.lag_seconds;
}

std::vector<CanaryHistory::Minute> CanaryHistory::minutes(WallTime now) const {
    constexpr std::chrono::minutes kStep{1};
    const WallTime first = std::chrono::floor<std::chrono::minutes>(
        std::max(started_, now - std::chrono::minutes{kKept - 1}));
    std::vector<Minute> result;
    const std::lock_guard lock(mutex_);
    for (WallTime start = first; std::max(start, started_) < now; start += kStep) {
        const Bucket& bucket = buckets_.at(index_of(start));
        result.push_back({start, std::min(start + kStep, now) - std::max(start, started_),
                          bucket.start == start ? bucket.work : Work{}});
    }
    return result;
}

} // namespace queen::broker
