// Loads a library into the broker's own plugin host.
#pragma once
#include "pluginhost/plugin_host.hpp"
#include "runner.hpp"

namespace queen::conformance {

/// A plugin host that keeps the first error and the warnings that its plugin logs.
struct ObservedHost : pluginhost::PluginHost {
    using PluginHost::PluginHost;
    std::function<std::string()> first_error;
    std::function<std::string()> warnings; ///< a line for each of the first few
};
using Host = std::shared_ptr<ObservedHost>;

/// The environment is not passed on, because it may name the peers of a real cluster.
/// @throws std::runtime_error
Host load_plugin(const Target& target, pluginhost::HostServices services);

/// The kinds and numbers of the plugin's contract violations, and its first error; empty for none.
std::string violations_of(const Host& host);

} // namespace queen::conformance
