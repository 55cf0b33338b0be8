// How a broker polls a candidate source. The simulator in compare/ takes the same values.
#pragma once
#include "base/clock.hpp"

#include <cstdint>

namespace queen::polling {

/// How often one poll asks the source while its candidates turn out to be empty.
inline constexpr std::uint32_t kMaxRounds = 4;
inline constexpr std::uint64_t kMinCandidates = 16;
inline constexpr std::uint64_t kMaxCandidates = 256;
/// The pause after an empty poll when the source offers more. It bounds the cost of a source whose
/// candidates never hold anything.
inline constexpr std::chrono::milliseconds kRetryPause{10};
/// The partitions that one page of a reseed examines. This is part of the plugin API.
inline constexpr std::int32_t kReseedPartitions = 10'000;

/// The starvation guard needs two audits to find a partition that has waited.
constexpr Nanoseconds audit_interval(Nanoseconds starvation_limit) {
    return starvation_limit / 2;
}

} // namespace queen::polling
