// Parses and formats single values: durations, sizes, numbers and booleans. Core options, plugin
// options and environment variables all use these functions.
#pragma once
#include "base/result.hpp"

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

namespace queen::settings {

/// Parses a whole number followed by a unit, such as `30s` or `250ms`. The units are ns, us, ms, s,
/// m, h and d. A number without a unit is an error.
/// @errors invalid_argument; the message is worded to follow "option: "
Result<std::chrono::nanoseconds> parse_duration(std::string_view text);
std::string format_duration(std::chrono::nanoseconds value); ///< uses the largest exact unit

/// Parses a size such as `64MiB` into bytes. The units are B, KiB, MiB, GiB and TiB.
/// @errors invalid_argument
Result<std::int64_t> parse_size(std::string_view text);
std::string format_size(std::int64_t bytes);

/// Accepts only the YAML 1.2 spellings of true and false.
/// @errors invalid_argument
Result<bool> parse_yaml_boolean(std::string_view text);

/// Accepts true, 1, yes, on and false, 0, no, off, ignoring case. Any other value is an error and
/// is not read as false.
/// @errors invalid_argument
Result<bool> parse_env_boolean(std::string_view text);

Result<std::int64_t> parse_whole(std::string_view text); ///< @errors invalid_argument
Result<double> parse_real(std::string_view text);        ///< finite @errors invalid_argument
std::string format_real(double value);

/// Quotes `text` for a message. It escapes control characters and truncates after 60 bytes.
std::string shown(std::string_view text);

/// Returns the entry of `known` that is closest to `word`, or "" if none is close enough to
/// suggest.
template <class Range>
std::string nearest(std::string_view word, const Range& known);
/// The number of byte insertions, deletions, replacements and adjacent swaps that turn `a` into
/// `b`.
std::size_t edit_distance(std::string_view a, std::string_view b);

template <class Range>
std::string nearest(std::string_view word, const Range& known) {
    std::string best;
    std::size_t best_distance = word.size() / 3 + 1;
    for (const auto& candidate : known) {
        const std::size_t distance = edit_distance(word, candidate);
        if (distance < best_distance) {
            best_distance = distance;
            best = candidate;
        }
    }
    return best;
}

} // namespace queen::settings
