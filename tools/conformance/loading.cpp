#include "loading.hpp"

#include "check.hpp"

namespace queen::conformance {

Host load_plugin(const Target& target, pluginhost::HostServices services) {
    pluginhost::PluginHost::Config config{.inherited = target.inherited};
    // One thread may advance the clock while another is inside a call.
    config.limits.budget = std::chrono::hours(1);
    services.conninfo = [conninfo = target.conninfo] {
        QUEEN_EXPECT(!conninfo.empty(),
                     "the plugin needs PostgreSQL; name a scratch database with --database");
        return conninfo;
    };
    settings::PluginSettings plugin{.name = target.library.stamp->plugin_id,
                                    .path = target.library.path};
    for (const auto& [name, text] : target.options) {
        plugin.options.push_back({name, {text}});
    }
    auto host = std::make_shared<pluginhost::PluginHost>(config, std::move(services));
    std::string problems;
    for (const std::string& problem : host->load({plugin})) {
        problems += problem + "\n";
    }
    require(problems.empty(), problems);
    return host;
}

std::string violations_of(const Host& host) {
    const auto counts = host->status().front().faults;
    std::string text;
    for (std::size_t i = 0; i < pluginhost::kFaultKinds; ++i) {
        if (const auto kind = static_cast<pluginhost::Fault>(i); counts[kind] > 0) {
            text += (text.empty() ? "" : ", ") + std::string(to_string(kind)) + "=" +
                    std::to_string(counts[kind]);
        }
    }
    return text;
}

} // namespace queen::conformance
