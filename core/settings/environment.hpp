// settings/environment.hpp - variables of the contract that are no option of this version.
#pragma once
#include "settings/settings.hpp"

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace queen::settings {

/// Name of the plugin that QUEEN_HOTLIST=0 asks for.
inline constexpr std::string_view kScanSource = "sqlscan";

/// Whether Kubernetes or Docker generated the variable. For a service named `pg`, they set
/// PG_PORT=tcp://ADDRESS:PORT, PG_PORT_5432_TCP, PG_SERVICE_HOST and others.
bool is_service_link(const Environment& env, const std::string& name);

/// Removes those variables, with a warning for each that has the name of a setting.
Environment without_service_links(const Environment& env, std::vector<std::string>& warnings);

/// Names variables that would only tune a part this version lacks.
/// @source ENV-6
void check_other_variables(const Environment& env, std::vector<std::string>& warnings);

/// A variable that asks for something only a plugin could give is a problem when none takes it: a
/// broker that looks connected and is not must not start. One that would only tune is a warning.
/// @param taken variables of the options of this broker's plugins
/// @source ENV-2, ENV-6
void check_plugin_variables(const Environment& env, const std::set<std::string>& taken,
                            Problems& problems, std::vector<std::string>& warnings);

} // namespace queen::settings
