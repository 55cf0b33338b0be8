// Checks for Queen MQ environment variables that do not correspond to an option of this broker.
#pragma once
#include "settings/settings.hpp"

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace queen::settings {

/// Name of the plugin that QUEEN_HOTLIST=0 selects.
inline constexpr std::string_view kScanSource = "sqlscan";

/// Whether Kubernetes or Docker generated the variable. For a service named `pg`, they set
/// PG_PORT=tcp://ADDRESS:PORT, PG_PORT_5432_TCP, PG_SERVICE_HOST and others.
bool is_service_link(const Environment& env, const std::string& name);

/// Removes those variables, with a warning for each that has the name of a setting.
Environment without_service_links(const Environment& env, std::vector<std::string>& warnings);

/// Warns about misspelled PG_* variables and about variables that tune a feature this broker lacks.
/// They do not prevent startup.
void check_other_variables(const Environment& env, std::vector<std::string>& warnings);

/// Checks the plugin variables that no configured plugin reads. A variable that requests a feature,
/// such as a mesh, is an error: the broker must not start if it would only appear to be connected.
/// A variable that only tunes a feature causes a warning.
/// @param taken the variables that the options of the configured plugins read
void check_plugin_variables(const Environment& env, const std::set<std::string>& taken,
                            Problems& problems, std::vector<std::string>& warnings);

} // namespace queen::settings
