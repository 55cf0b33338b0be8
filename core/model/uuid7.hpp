#pragma once
#include "base/clock.hpp"

#include <queen/plugin/types.hpp>

#include <mutex>

namespace queen {

/// Generates UUIDv7 ids: 48 bits of milliseconds, a sequence number and random bits. The sequence
/// keeps the ids of one process increasing within a millisecond and when the clock steps back.
/// @thread any
class Uuid7 {
public:
    Uuid7();
    Uuid next(WallTime now);
    Uuid next() { return next(SystemClock::wall()); }

private:
    std::mutex mutex_;
    std::uint64_t last_ms_ = 0;
    std::uint32_t sequence_ = 0;
    std::uint64_t random_state_[2];
};

} // namespace queen
