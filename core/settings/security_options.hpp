#pragma once
#include "settings/layers.hpp"

#include <span>
#include <string_view>

namespace queen::settings {

/// The value that leaves an optional setting unset.
inline constexpr std::string_view kNone = "none";

/// The options for TLS, encryption, authentication and tenancy.
std::span<const Option> security_options();

/// Checks that the security options are consistent. A protection that is requested but cannot work
/// is an error, which prevents startup. See also resolve_authentication().
void check_security(Layers& layers);

} // namespace queen::settings
