// Validates and masks database connection strings, and builds one from the PG_* variables.
#pragma once
#include "base/result.hpp"
#include "settings/settings.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace queen::settings {

/// Validates a libpq URI or keyword list with libpq's own parser. The error message never quotes
/// the text, because it may contain a password.
/// @errors invalid_argument
Result<void> check_connection(const std::string& text);

/// Formats the connection as a keyword list for display, with its secrets masked.
std::string masked_connection(const std::string& text);

/// The absolute path of the file that a `file:PATH` reference names.
std::string reference_path(std::string_view reference, const std::string& folder);

/// Warns about unknown variables that look like a misspelled PG_* variable. The broker would
/// otherwise silently use a default or the embedded database.
void check_connection_variables(const Environment& env, std::vector<std::string>& warnings);

/// The connection described by PG_HOST, PG_PORT, PG_USER, PG_PASSWORD, PG_DATABASE (or PG_DB),
/// PG_USE_SSL, PG_SSL_REJECT_UNAUTHORIZED and PG_SSL_ROOT_CERT.
struct EnvironmentConnection {
    std::string variable; ///< the first variable that is set, for messages
    std::string keywords; ///< a libpq keyword list
};
/// Setting any of these variables selects an external database, and the others take their defaults.
/// Invalid values are reported to `problems`.
/// @return nullopt if none of the variables is set
std::optional<EnvironmentConnection> environment_connection(const Environment& env,
                                                            Problems& problems);

/// Checks that PEM text contains at least one certificate and that each is complete. A damaged
/// certificate would otherwise be reported as an unreachable database.
/// @errors invalid_argument
Result<void> check_certificates(std::string_view pem);

} // namespace queen::settings
