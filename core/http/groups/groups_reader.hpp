#pragma once
#include "base/clock.hpp"
#include "base/result.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace queen::http {

inline constexpr std::size_t kMaxGroupBodyBytes = std::size_t{64} << 10;

/// What a body asks cursors to do: with neither member, they move to the end.
struct SeekTarget {
    std::optional<WallTime> to;
    std::optional<std::int64_t> offset{};
    bool ignores_offset = false; ///< the body has one beside another target
};

/// A refusal, and whether it is about the body as such (not JSON, not an object, too large).
struct GroupBodyError {
    Error error;
    bool unreadable = false;
};

/// Reads the body of a seek, which must have exactly one target: {"toEnd": true} or {"timestamp":
/// time}. An invalid time is an error.
/// @param one_partition the target may then be {"offset": n}, and an empty body means the end
std::expected<SeekTarget, GroupBodyError> read_seek(std::string_view body, bool one_partition);

/// Reads the optional member "partition" of a seek's preview.
Result<std::optional<std::string>> read_seek_partition(std::string_view body);

/// Reads {"subscriptionTimestamp": time}. A missing or invalid time is an error.
std::expected<WallTime, GroupBodyError> read_subscription(std::string_view body);

} // namespace queen::http
