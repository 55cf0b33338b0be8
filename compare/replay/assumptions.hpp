// The sentences with which a report says what it has taken from a recording.
#pragma once
#include "replay/recording.hpp"

namespace queen::bench::replay {

/// "45 ms", "7.8 s" or "12 min"
std::string format_time(double milliseconds);
std::string format_time(Nanoseconds time);

/// @param work_time see Recording::traffic()
std::vector<std::string> assumptions_of(const Recording& recording,
                                        std::optional<Nanoseconds> work_time);

/// Why the recording cannot decide a comparison; empty if it can.
std::string missing_evidence(const Recording& recording, std::optional<Nanoseconds> work_time);

} // namespace queen::bench::replay
