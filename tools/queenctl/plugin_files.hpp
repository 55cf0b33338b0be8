// Finds plugin libraries for the commands that have no configuration file.
#pragma once
#include "pluginhost/library.hpp"
#include "settings/settings.hpp"

#include <filesystem>
#include <string>

namespace queen::ctl {

inline settings::Loaded default_settings() {
    // The data directory is irrelevant here, and its default depends on the environment.
    return settings::load(std::nullopt, {}, {{"data", "."}}).value_or(settings::Loaded{});
}

/// Resolves a file name in the working directory, then in the default plugin folders, where ".so"
/// is optional. Returns it unchanged if neither has it, so that the error names what the user
/// typed.
inline std::string locate_plugin(const std::string& file) {
    const std::filesystem::path path(file);
    std::error_code ignored;
    if (path.has_parent_path() || std::filesystem::is_regular_file(path, ignored)) {
        return file;
    }
    return pluginhost::find_library(default_settings().settings.plugin_folders,
                                    path.has_extension() ? file : file + ".so")
        .value_or(file);
}

} // namespace queen::ctl
