#pragma once
#include "base/resource_limits.hpp"

#include <chrono>
#include <cstdint>

namespace queen::pluginhost::isolation {

/// The limits of an isolated source.
struct Limits {
    /// How long a pop waits for its turn, and then for each reply. The source is late afterwards.
    std::chrono::milliseconds reply_timeout{90};
    /// The limits below count the ticks of the supervisor, which stop while the broker is
    /// suspended.
    std::chrono::milliseconds tick{100};
    /// Lateness adds up, until the source has been timely for as many ticks.
    int ticks_until_reported = 10;
    int ticks_until_killed = 50; ///< in one call
    int ticks_until_recovered = 100;
    /// The first pause before a restart. It doubles up to `longest_pause`, until a child has lived
    /// for that long.
    std::chrono::milliseconds first_pause{1'000}, longest_pause{60'000};
    /// How long jobs stay withheld after the first of a run of deaths.
    std::chrono::milliseconds withholding{10'000};
    std::uint64_t memory_bytes = usable_memory() / 4;
    std::size_t queued_bytes = std::size_t{64} << 20U; ///< of calls that the child has yet to read
};

} // namespace queen::pluginhost::isolation
