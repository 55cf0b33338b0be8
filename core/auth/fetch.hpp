#pragma once
#include "base/result.hpp"

#include <chrono>
#include <string>

namespace queen::auth {

/// Whether fetch() can parse the URL.
bool is_valid_url(const std::string& url);

/// Sends a GET request and returns the response body, which may be at most 1 MiB. Any status other
/// than 200 is an error, and redirects are not followed. With https, the server's certificate and
/// name are verified against the system's root certificates. SSL_CERT_FILE and SSL_CERT_DIR select
/// other roots.
/// @param timeout applies separately to connecting, sending and each read; the whole body may take
/// twice as long
/// @thread any; blocks
/// @errors unavailable; the message names the URL
Result<std::string> fetch(const std::string& url, std::chrono::milliseconds timeout);

} // namespace queen::auth
