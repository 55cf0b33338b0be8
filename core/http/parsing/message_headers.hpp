#pragma once
#include "base/result.hpp"
#include "base/text/formatted.hpp"

#include <string_view>

namespace queen::http {

/// Validates the `headers` of a message. Null and an empty object mean none.
/// @param json a valid JSON value, or "" if the field is absent
/// @return `json`, or "" for none
inline Result<std::string_view> read_headers(std::string_view json) {
    constexpr std::size_t kMaxBytes = std::size_t{64} << 10; // a guess
    if (json.empty() || json == "null" || json == "{}") {
        return std::string_view();
    }
    if (!json.starts_with('{')) {
        return fail(Errc::invalid_argument, "headers must be an object");
    }
    if (json.size() > kMaxBytes) {
        return fail(Errc::too_large, formatted("headers must not exceed {} bytes", kMaxBytes));
    }
    return json;
}

} // namespace queen::http
