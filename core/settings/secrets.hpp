#pragma once
#include "base/result.hpp"

#include <string>
#include <string_view>

namespace queen::settings {

/// The decoded content of `file:PATH`, without trailing white space.
/// @param folder where a relative path starts
/// @errors invalid_argument
Result<std::string> read_secret_file(std::string_view reference, const std::string& folder);

/// Rejects a database URI with an unescaped / or @ in its password. libpq would take parts of the
/// password for the host, port or database name, and these appear in logs.
/// @errors invalid_argument; the message does not quote the URI
Result<void> check_uri_password(std::string_view connection);

} // namespace queen::settings
