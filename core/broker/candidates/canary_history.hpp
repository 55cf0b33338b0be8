#pragma once
#include "base/clock.hpp"

#include <array>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <vector>

namespace queen::broker {

/// What one arm of a canary has done in each minute of the last hour.
///
/// Locks: `mutex_` is a leaf.
/// @thread any
class CanaryHistory {
public:
    struct Work {
        std::int64_t calls = 0; ///< claims and probes
        std::int64_t messages = 0;
        double claim_seconds = 0;
        double lag_seconds = 0;
    };
    struct Minute {
        WallTime start;
        std::chrono::duration<double> covered; ///< the part in which the canary has existed
        Work work;
    };

    explicit CanaryHistory(WallTime started) : started_(started) {}

    void record(const Work& work, WallTime now);
    /// Oldest first, with the idle ones and the current one.
    std::vector<Minute> minutes(WallTime now) const;

private:
    static constexpr std::size_t kKept = 60;
    struct Bucket {
        WallTime start{};
        Work work{};
    };
    static std::size_t index_of(WallTime minute);

    const WallTime started_;
    mutable std::mutex mutex_;
    std::array<Bucket, kKept> buckets_;
};

} // namespace queen::broker
