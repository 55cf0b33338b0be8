#pragma once
#include "base/result.hpp"

#include <string_view>

namespace queen::settings {

/// Validates the value of a libpq connection parameter. libpq itself does so only as it connects.
/// @errors invalid_argument, without the value, which may be part of a badly escaped password
Result<void> check_connection_value(std::string_view keyword, std::string_view value);

} // namespace queen::settings
