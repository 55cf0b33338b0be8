#pragma once
#include "pluginhost/library.hpp"
#include "settings/settings.hpp"

#include <string>
#include <vector>

namespace queen::pluginhost {

/// The result of validating one configured plugin.
struct PluginCheck {
    std::string name; ///< the name in the configuration
    settings::Place place;
    Inspection inspection;
    bool found = false; ///< the file exists on this machine
    /// Printable errors about its options and about conflicts with other plugins. These are checked
    /// only if the library is compatible.
    settings::Problems problems;
};

/// Finds and validates each plugin and its options as load() would, in configuration order. It
/// creates no instance, so it can run before the broker connects to a database, or without one.
/// @thread main
std::vector<PluginCheck> check_plugins(const settings::Loaded& loaded,
                                       const settings::Environment& environment);

struct Findings {
    settings::Problems problems;
    std::vector<std::string> warnings;
};
enum class MissingLibrary { error, warning };

/// Validates the plugins, the routes and the plugins' environment variables without creating an
/// instance. Startup, a reload and `queenctl config check` all begin with this.
/// @thread main
Findings check_configuration(const settings::Loaded& loaded,
                             const settings::Environment& environment,
                             MissingLibrary missing = MissingLibrary::error);

/// Creates and destroys an instance of each of `plugins`, to find the errors that only the plugin
/// can detect. Nothing is started. There is no database, so the error of a plugin that asks for one
/// counts only if it names an option.
/// @thread main
settings::Problems try_plugins(const std::vector<settings::PluginSettings>& plugins,
                               const settings::Loaded& loaded,
                               const settings::Environment& environment);

} // namespace queen::pluginhost
