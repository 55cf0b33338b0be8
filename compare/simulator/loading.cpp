#include "loading.hpp"

#include "base/text/formatted.hpp"
#include "base/text/one_line.hpp"
#include "check.hpp"

#include <algorithm>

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
    // A simulation has its own clock, and already runs in a process of its own.
    settings::PluginSettings plugin{
        .name = target.library.stamp->plugin_id, .path = target.library.path, .isolate = false};
    for (const auto& [name, text] : target.options) {
        plugin.options.push_back({name, {text}});
    }
    struct Log {
        std::mutex mutex;
        std::string first_error, warnings;
    };
    const auto log = std::make_shared<Log>();
    services.log = [log](std::string_view, auto level, std::string_view text) {
        constexpr std::ptrdiff_t kMaxWarnings = 5;
        const std::lock_guard lock(log->mutex);
        if (level == QUEEN_LOG_ERROR && log->first_error.empty()) {
            log->first_error = one_line(text);
        } else if (level == QUEEN_LOG_WARNING &&
                   std::ranges::count(log->warnings, '\n') < kMaxWarnings) {
            log->warnings += one_line(text) + "\n";
        }
    };
    auto host = std::make_shared<ObservedHost>(config, std::move(services));
    host->first_error = [log] {
        const std::lock_guard lock(log->mutex);
        return log->first_error;
    };
    host->warnings = [log] {
        const std::lock_guard lock(log->mutex);
        return log->warnings;
    };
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
            text += formatted("{}{}={}", text.empty() ? "" : ", ", to_string(kind), counts[kind]);
        }
    }
    const std::string error = host->first_error();
    return text.empty() || error.empty() ? text : text + " (" + error + ")";
}

} // namespace queen::conformance
