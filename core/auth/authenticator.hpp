#pragma once
#include "auth/verifier.hpp"
#include "base/workers.hpp"
#include "settings/settings.hpp"

#include <functional>
#include <memory>
#include <string>

namespace queen::auth {

/// The services that the broker provides to authentication.
struct Surroundings {
    Ticker& ticker; ///< reserved for JWKS downloads, which block its thread
    const Clock& clock;
    std::function<void(const std::string&)> warn;
};

/// Returns the errors of make_verifier() that need no download.
Result<void> check_keys(const settings::AuthSettings& settings);

/// Builds the verifier that the settings describe. If a JWKS URL is set, the call blocks until the
/// first download ends. A key that cannot be used is an error, so the broker does not start with
/// authentication that cannot work.
/// @errors invalid_argument, or unavailable for the JWKS; the message names the option and never
/// quotes the key
Result<std::shared_ptr<const Verifier>> make_verifier(const settings::AuthSettings& settings,
                                                      const Surroundings& around);

/// Extracts the token from an Authorization header. The `Bearer` prefix is optional and
/// case-insensitive. Returns "" if there is no token.
std::string_view token_of(std::string_view field);

} // namespace queen::auth
