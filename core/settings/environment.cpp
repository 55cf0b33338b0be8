#include "settings/environment.hpp"

#include "settings/connection.hpp"
#include "settings/table.hpp"
#include "settings/values.hpp"

#include <unistd.h>

#include <algorithm>
#include <array>

namespace queen::settings {
namespace {

/// An environment variable that has an effect only if a plugin reads it.
struct OfPlugins {
    std::string_view name;
    std::string_view asks_for; ///< the feature that it requests; "" if it only tunes one
};

constexpr std::array kOfPlugins{
    OfPlugins{"QUEEN_MESH_PEERS", "a mesh with other brokers"},
    OfPlugins{"QUEEN_UDP_PEERS", "a mesh with other brokers"},
    OfPlugins{"QUEEN_MESH_PORT", ""},
    OfPlugins{"QUEEN_UDP_NOTIFY_PORT", ""},
    OfPlugins{"QUEEN_SYNC_ENABLED", ""},
    OfPlugins{"QUEEN_SYNC_SECRET", ""},
    OfPlugins{"QUEEN_SYNC_HEARTBEAT_MS", ""},
    OfPlugins{"QUEEN_SYNC_DEAD_THRESHOLD_MS", ""},
    OfPlugins{"QUEEN_V2_FUSION_SHARDS", ""},
};

/// Name prefixes of unsupported variables. A plugin declares its own variables in its option table,
/// so they are not listed here.
constexpr std::array<std::string_view, 19> kUnsupported{
    "QUEEN_ADMISSION_", "QUEEN_SEG_",        "QUEEN_VEGAS_",        "QUEEN_V2_BUNDLE_",
    "QUEEN_V2_FUSION_", "QUEEN_POP_FUSION",  "QUEEN_POP_AUTOPILOT", "QUEEN_ACK_FUSION",
    "FILE_BUFFER_",     "QUEEN_TIMERS_",     "QUEEN_SYNC_",         "JWT_",
    "QUEEN_KV_",        "RUST_LOG",          "QUEEN_LOG_RATES_MS",  "QUEEN_AUTH_",
    "QUEEN_JWT_",       "QUEEN_ENCRYPTION_", "QUEEN_TLS_",
};

/// Whether a row of the option table reads this variable.
bool is_option(std::string_view name) {
    const auto all = options();
    return std::ranges::any_of(
        all, [&](const Option& option) { return std::ranges::contains(option.env, name); });
}

} // namespace

Environment process_environment() {
    Environment env;
    for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
        const std::string_view text = *entry;
        const std::size_t equals = text.find('=');
        if (equals != std::string_view::npos) {
            env.emplace(text.substr(0, equals), text.substr(equals + 1));
        }
    }
    return env;
}

bool is_service_link(const Environment& env, const std::string& name) {
    for (const std::string_view part : {"_PORT", "_SERVICE_"}) {
        for (auto at = name.find(part); at != std::string::npos; at = name.find(part, at + 1)) {
            const auto link = env.find(name.substr(0, at) + "_PORT");
            if (link != env.end() &&
                (link->second.starts_with("tcp://") || link->second.starts_with("udp://"))) {
                return true;
            }
        }
    }
    return false;
}

Environment without_service_links(const Environment& env, std::vector<std::string>& warnings) {
    Environment rest;
    for (const auto& [name, value] : env) {
        if (!is_service_link(env, name)) {
            rest.emplace(name, value);
        } else if (name == "PG_PORT" || std::ranges::contains(kOfPlugins, name, &OfPlugins::name)) {
            warnings.push_back("environment " + name +
                               ": is ignored because it holds a service address, not a port; in "
                               "Kubernetes, set enableServiceLinks: false");
        }
    }
    return rest;
}

void check_other_variables(const Environment& env, std::vector<std::string>& warnings) {
    check_connection_variables(env, warnings);
    for (const auto& [name, value] : env) {
        const bool of_plugins = std::ranges::any_of(
            kOfPlugins, [&](const OfPlugins& variable) { return variable.name == name; });
        const bool unsupported = std::ranges::any_of(
            kUnsupported, [&](std::string_view beginning) { return name.starts_with(beginning); });
        if (!value.empty() && unsupported && !of_plugins && !is_option(name)) {
            warnings.push_back("environment " + name +
                               ": is not supported by this version and has no effect");
        }
    }
}

void check_plugin_variables(const Environment& env, const std::set<std::string>& taken,
                            Problems& problems, std::vector<std::string>& warnings) {
    for (const OfPlugins& variable : kOfPlugins) {
        const auto found = env.find(std::string(variable.name));
        if (found == env.end() || found->second.empty() || taken.contains(found->first) ||
            is_service_link(env, found->first)) {
            continue;
        }
        if (variable.asks_for.empty()) {
            warnings.push_back("environment " + found->first +
                               ": has no effect because no configured plugin uses it");
        } else {
            problems.push_back("environment " + found->first + ": requests " +
                               std::string(variable.asks_for) +
                               ", but no configured plugin uses this variable; add the plugin to "
                               "plugins or unset the variable");
        }
    }
}

} // namespace queen::settings
