#pragma once
#include "base/result.hpp"

#include <string>
#include <string_view>

namespace queen::broker {

/// Decompresses a payload that its producer compressed, as the broker will when the timer fires.
/// @errors corrupt: it is not one zstd frame of at most `limit` bytes
Result<std::string> unpack_timer_payload(std::string_view payload, std::size_t limit);

} // namespace queen::broker
