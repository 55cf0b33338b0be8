// Finds plugin libraries for the commands that have no configuration file.
#pragma once
#include "cli/text_table.hpp"
#include "pluginhost/library.hpp"
#include "settings/settings.hpp"
#include "simulator/runner.hpp"

#include <filesystem>
#include <string>

namespace queen::ctl {

inline settings::Loaded default_settings() {
    // The data directory is irrelevant here, and its default depends on the environment.
    return settings::load(std::nullopt, {}, {{"data", "."}}).value_or(settings::Loaded{});
}

inline Result<std::string> installed_plugin(const std::string& file) {
    return pluginhost::find_library(default_settings().settings.plugin_folders, file);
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
    return installed_plugin(path.has_extension() ? file : file + ".so").value_or(file);
}

/// Commands take a script where they take a library, and pass it to this plugin as this option.
inline constexpr const char* kScriptLibrary = "script.so";
inline constexpr const char* kScriptOption = "file";

inline bool is_script(std::string_view file) {
    return file.ends_with(".lua") || file.ends_with(".LUA");
}

/// A library or a script to test or simulate, with the broker's default settings.
/// @errors unsupported: it is missing or incompatible
inline Result<conformance::Target> find_target(const std::string& file) {
    conformance::Target target{.library = pluginhost::inspect(
                                   is_script(file)
                                       ? installed_plugin(kScriptLibrary).value_or(kScriptLibrary)
                                       : locate_plugin(file))};
    if (is_script(file)) {
        target.options[kScriptOption] = file;
    }
    if (!target.library.fits) {
        return fail(Errc::unsupported, printable(target.library.verdict));
    }
    target.library.path = std::filesystem::absolute(target.library.path).lexically_normal();
    for (const settings::Effective& setting : default_settings().effective) {
        target.inherited[setting.name] = setting.value;
    }
    return target;
}

} // namespace queen::ctl
