#pragma once
#include "base/result.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace queen::http {

/// Splits a path that begins with '/' into segments, and then percent-decodes each segment once. An
/// escaped slash therefore stays inside its segment. A '+' is not changed. The path "/a//b/" has
/// the segments "a", "", "b" and "".
/// @errors invalid_argument on a bad escape or bytes that are not UTF-8
Result<std::vector<std::string>> decode_path(std::string_view path);

} // namespace queen::http
