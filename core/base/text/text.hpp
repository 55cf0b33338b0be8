#pragma once
#include "base/clock.hpp"

#include <queen/plugin/types.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace queen {

std::string to_hex(std::string_view bytes);
std::optional<std::string> from_hex(std::string_view text); ///< nullopt when odd or not hex

std::string to_string(const Uuid& id);                 ///< lower case, 8-4-4-4-12
std::optional<Uuid> parse_uuid(std::string_view text); ///< either case, 8-4-4-4-12 only

/// Length of the UTF-8 sequence `text` begins with: 1 to 4; 0 when it is none, or `text` is empty.
std::size_t utf8_length(std::string_view text) noexcept;
/// @param character one valid UTF-8 sequence
char32_t code_point_of(std::string_view character) noexcept;
bool valid_utf8(std::string_view text) noexcept; ///< no surrogates, no overlong forms
/// Whether a character must be escaped for a terminal or a log: control characters, line and
/// paragraph separators, and Unicode's Bidi_Control characters.
bool affects_display(char32_t code) noexcept;

/// Decodes percent escapes once. Set `plus_is_space` only for a query string; in a path, '+' is
/// literal.
/// @return nullopt on a bad escape
std::optional<std::string> percent_decode(std::string_view text, bool plus_is_space);
std::string percent_encode(std::string_view text); ///< everything but unreserved characters

/// Formats a time as ISO 8601 in UTC, with microseconds and the suffix Z.
std::string format_micros(WallTime time);
/// Parses an ISO 8601 date and time, separated by `T` or a space. Seconds and the fraction are
/// optional. The fraction may have any length and is truncated to microseconds. The zone is `Z`,
/// `+hh:mm`, `+hhmm` or `+hh`, and defaults to UTC. A space in place of the zone's `+` is read as
/// `+`, because query decoding turns an unescaped `+` into a space. As in PostgreSQL, a date alone
/// means the start of that day, and 24:00:00 means its end. A seconds value of 60 is rejected.
/// @return nullopt if the text is invalid, or the time is outside the years 1 to 9999 in UTC
std::optional<WallTime> parse_time(std::string_view text);

/// A whole decimal integer, optional '-', nothing else around it.
std::optional<std::int64_t> parse_int(std::string_view text) noexcept;

} // namespace queen
