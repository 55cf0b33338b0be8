#pragma once
#include "auth/identity.hpp"
#include "http/routing/route_table.hpp"

#include <optional>
#include <span>
#include <string>

namespace queen::http {

/// Returns a 403 response if a web page may have sent the request without its user's consent, by
/// cross-site request forgery or DNS rebinding. docs/security.md states the rules.
/// @param roles those of the request's verified token; browsers never add a token on their own
/// @param allowed_origins the option auth.allowed_origins
/// @thread any
std::optional<Reply> reject_foreign_page(const Request& request, const Route& route,
                                         auth::Roles roles,
                                         std::span<const std::string> allowed_origins);

} // namespace queen::http
