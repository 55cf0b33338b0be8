#include "pluginhost/plugin_check.hpp"

#include "pluginhost/plugin_host.hpp"
#include "settings/environment.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>

namespace queen::pluginhost {
namespace {

Inherited inherited_from(const settings::Loaded& loaded) {
    Inherited inherited;
    for (const settings::Effective& entry : loaded.effective) {
        inherited[entry.name] = entry.value;
    }
    return inherited;
}

/// True also if the kind is unknown, because the library is missing or incompatible.
bool may_be(const PluginCheck& check, std::string_view kind) {
    return !check.inspection.fits || check.inspection.kinds.front() == kind;
}

bool names_an_option(const std::string& error, const settings::PluginSettings& plugin,
                     const settings::Settings& settings) {
    const auto path = find_library(settings.plugin_folders, plugin.path).value_or(plugin.path);
    return std::ranges::any_of(inspect(path, plugin.isolate).options, [&](const auto& option) {
        return error.contains(problem({}, plugin.name, option.name, ""));
    });
}

} // namespace

std::vector<PluginCheck> check_plugins(const settings::Loaded& loaded,
                                       const settings::Environment& environment) {
    const Inherited inherited = inherited_from(loaded);
    std::vector<PluginCheck> checks;
    const settings::PluginSettings* driver = nullptr;
    for (const settings::PluginSettings& plugin : loaded.settings.plugins) {
        PluginCheck check;
        check.name = plugin.name;
        check.place = plugin.place;
        const auto path = find_library(loaded.settings.plugin_folders, plugin.path);
        if (!path) {
            check.inspection.path = plugin.path;
            check.inspection.verdict = path.error().message;
        } else {
            std::error_code ignored;
            check.found = std::filesystem::exists(*path, ignored);
            check.inspection =
                inspect(std::filesystem::path(*path).lexically_normal().string(), plugin.isolate);
        }
        if (check.inspection.fits) {
            auto checked = check_options(plugin, check.inspection.options, environment, inherited);
            if (!checked) {
                check.problems = std::move(checked.error());
            }
            if (check.inspection.kinds == std::vector<std::string>{QUEEN_TIMERS}) {
                if (driver != nullptr) {
                    check.problems.push_back(problem(plugin.place, plugin.name, "",
                                                     second_driver(driver->name, driver->place)));
                }
                driver = &plugin;
            }
        }
        checks.push_back(std::move(check));
    }
    return checks;
}

Findings check_configuration(const settings::Loaded& loaded,
                             const settings::Environment& environment, MissingLibrary missing) {
    Findings found;
    const auto checks = check_plugins(loaded, environment);
    std::set<std::string> variables;
    for (const PluginCheck& check : checks) {
        for (const auto& option : check.inspection.options) {
            variables.insert(option.env);
            if (inherited_variable(option, environment)) {
                variables.insert(option.inherits);
            }
        }
        const auto verdict = problem(check.place, check.name, "", check.inspection.verdict);
        if (!check.found && missing == MissingLibrary::warning) {
            found.warnings.push_back(verdict + ", so it and its options are not checked");
        } else if (!check.inspection.fits) {
            found.problems.push_back(verdict);
        }
        std::ranges::copy(check.problems, std::back_inserter(found.problems));
    }
    const auto is_source = [&](const std::string& name) {
        return may_be(*std::ranges::find(checks, name, &PluginCheck::name), QUEEN_CANDIDATES);
    };
    std::ranges::copy(check_routes(loaded.settings, is_source), std::back_inserter(found.problems));
    settings::check_plugin_variables(environment, variables, found.problems, found.warnings);
    if (std::ranges::none_of(checks,
                             [](const auto& check) { return may_be(check, QUEEN_TIMERS); })) {
        found.warnings.emplace_back(
            "no timer plugin is loaded: this broker accepts timers "
            "but does not fire them; add a timer plugin to the plugins setting");
    }
    return found;
}

settings::Problems try_plugins(const std::vector<settings::PluginSettings>& plugins,
                               const settings::Loaded& loaded,
                               const settings::Environment& environment) {
    std::atomic<bool> wants_database = false;
    HostServices services;
    services.clock = &SystemClock::instance();
    services.conninfo = [&wants_database] {
        wants_database = true;
        return std::string();
    };
    PluginHost host({loaded.settings.plugin_folders, environment, inherited_from(loaded), {}},
                    services);
    settings::Problems all;
    for (const auto& plugin : plugins) {
        wants_database = false;
        for (auto& error : host.load({plugin})) {
            if (!wants_database || names_an_option(error, plugin, loaded.settings)) {
                all.push_back(std::move(error));
            }
        }
    }
    return all;
}

} // namespace queen::pluginhost
