#pragma once
#include <cstdint>

namespace queen::settings {

/// Units for the limits in the option tables. Sizes are in bytes and times in milliseconds.
inline constexpr std::int64_t kKiB = 1024, kMiB = 1024 * kKiB, kGiB = 1024 * kMiB;
inline constexpr std::int64_t kSecond = 1000, kMinute = 60 * kSecond, kHour = 60 * kMinute,
                              kDay = 24 * kHour;

} // namespace queen::settings
