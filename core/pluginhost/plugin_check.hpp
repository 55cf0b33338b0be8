#pragma once
#include "pluginhost/library.hpp"
#include "settings/settings.hpp"

#include <string>
#include <vector>

namespace queen::pluginhost {

/// What a broker with these settings would say of one of its plugins.
struct PluginCheck {
    std::string name; ///< as in YAML
    settings::Place place;
    Inspection inspection;
    bool found = false;          ///< the file is on this machine
    settings::Problems problems; ///< ready to print: its options, and what stands beside it. Nobody
                                 ///< looks before the library fits
};

/// Finds and judges each plugin and its options as load() would, in YAML's order, without making an
/// instance: before a database is touched, or where there is none.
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
