// Applies a changed configuration to the running broker.
#include "app/broker_parts.hpp"
#include "app/config_check.hpp"
#include "auth/tls_context.hpp"
#include "base/await.hpp"
#include "base/json/fields.hpp"
#include "base/text/formatted.hpp"
#include "broker/candidates/sources.hpp"
#include "broker/long_polling/parking.hpp"
#include "broker/meshes.hpp"
#include "broker/peers/cluster_routes.hpp"
#include "broker/peers/missed_hints.hpp"
#include "broker/pop/pop.hpp"
#include "broker/timers/active_driver.hpp"
#include "http/server/front.hpp"
#include "pluginhost/plugin_host.hpp"
#include "settings/changes.hpp"
#include "settings/routes.hpp"

#include <Poco/Logger.h>

#include <algorithm>
#include <map>
#include <set>

namespace queen::app {
namespace {

using settings::Change;

/// Name prefixes of the options that a reload applies, apart from the TLS certificates.
constexpr std::string_view kReloadable[] = {"candidates.", "plugins.", "plugin_folders"};

/// A guess. A timer driver that needs longer to stop finishes in the background.
constexpr std::chrono::seconds kDriverStopTimeout{2};
/// A reload must not hang in an outage of the database. The next round then makes up for it.
constexpr std::chrono::seconds kAnnounceTimeout{2};

Poco::Logger& reload_logger() {
    return Poco::Logger::get("queend");
}

bool affects_storage(const std::string& option) {
    return option == "data" || option == "database.url" || option.starts_with("encryption.") ||
           option.starts_with("spool.");
}

bool is_reloadable(const std::string& option) {
    return std::ranges::any_of(kReloadable,
                               [&](auto prefix) { return option.starts_with(prefix); });
}

std::unexpected<Error> reject(const settings::Problems& problems) {
    for (const auto& problem : problems) {
        reload_logger().error("reload rejected, nothing changed: " + problem);
    }
    return fail(Errc::invalid_argument, joined(problems, "\n"));
}

struct Report {
    std::vector<Change> applied, restart_required;
    std::vector<std::string> warnings;
    std::optional<broker::ClusterRoutes::Others> others{};
};

std::optional<broker::ClusterRoutes::Others> announce(broker::ClusterRoutes& routes) {
    auto announced = queen::start(routes.announce());
    if (announced.wait_for(kAnnounceTimeout) != std::future_status::ready) {
        return std::nullopt;
    }
    const auto others = announced.get();
    return others ? std::optional(*others) : std::nullopt;
}

/// One warning for each source that serves queues with weights, and does not follow those.
std::vector<std::string> ignored_weights(const broker::QueueConfigs& configs,
                                         const broker::Sources& sources) {
    std::map<std::string, std::set<std::string>> queues_by_source;
    for (const std::string& key : configs.weighted()) {
        const std::size_t end = key.find(kKeySeparator);
        const std::string tenant = key.substr(0, end);
        const std::string queue = key.substr(end + 1);
        const auto entry = sources.entry_for({key, tenant, queue}, configs.traits(key).keyed);
        // Only a source that wants the backlog receives weights. Whether a vendor's then follows
        // them shows at its first pop.
        constexpr std::array kIgnoring{"queen.ranked", "queen.limits", "queen.sticky"};
        if (!entry.source->wants_backlog() || std::ranges::contains(kIgnoring, entry.id)) {
            queues_by_source[entry.name].insert(json::quoted(queue));
        }
    }
    std::vector<std::string> warnings;
    for (const auto& [source, queues] : queues_by_source) {
        const std::size_t others = queues.size() - 1;
        warnings.push_back("the source " + source + " ignores the weights of the queue " +
                           *queues.begin() + (others > 0 ? formatted(" and {} more", others) : ""));
    }
    return warnings;
}

void log_report(const Report& report) {
    const auto describe = [](const Change& change) {
        return change.option + " from " + change.from.value_or("(unset)") + " to " +
               change.to.value_or("(unset)");
    };
    for (const auto& warning : report.warnings) {
        reload_logger().warning(warning);
    }
    for (const auto& change : report.applied) {
        reload_logger().information("changed " + describe(change));
    }
    for (const auto& change : report.restart_required) {
        reload_logger().warning("restart the broker to change " + describe(change));
    }
    reload_logger().information("configuration reloaded");
}

void write_changes(json::Writer& writer, const std::vector<Change>& changes) {
    const auto quoted = [](const std::optional<std::string>& value) {
        return value ? json::quoted(*value) : "null";
    };
    writer.begin_array();
    for (const auto& change : changes) {
        writer.begin_object().key("option").string(change.option);
        writer.key("from").raw(quoted(change.from)).key("to").raw(quoted(change.to)).end_object();
    }
    writer.end_array();
}

std::string to_json(const Report& report) {
    std::string text;
    json::Writer writer(text);
    write_changes(writer.begin_object().key("applied"), report.applied);
    write_changes(writer.key("restartRequired"), report.restart_required);
    writer.key("warnings").begin_array();
    for (const auto& warning : report.warnings) {
        writer.string(warning);
    }
    writer.end_array().key("otherBrokers");
    if (report.others) {
        writer.begin_object().key("count").integer(static_cast<std::int64_t>(report.others->count));
        json::write_fields(writer.key("differing"), report.others->differing);
        writer.end_object();
    } else {
        writer.null();
    }
    writer.end_object();
    return text;
}

} // namespace

void BrokerApp::Parts::route_sources(const settings::Settings& wanted) {
    std::vector<broker::Sources::Entry> entries;
    for (auto& loaded : plugins->sources()) {
        const auto& configured =
            *std::ranges::find(wanted.plugins, loaded.name, &settings::PluginSettings::name);
        entries.push_back({std::move(loaded.name), std::move(loaded.source),
                           configured.path.substr(configured.path.rfind('/') + 1)});
        entries.back().health = std::move(loaded.health);
        entries.back().content = std::move(loaded.content);
        entries.back().id = std::move(loaded.id);
        for (const auto& [name, value] : configured.options) {
            entries.back().options.emplace_back(name, value.text);
        }
    }
    if (!sources) {
        const auto has_window = [this](std::string_view key) {
            const auto config =
                pop->configs().known(std::string(key), clock.now(), Nanoseconds::max());
            return config && config->visible.window > Nanoseconds{0};
        };
        sources = std::make_unique<broker::Sources>(entries, wanted.default_source, has_window);
    }
    sources->replace(entries, wanted.default_source, wanted.routes, wanted.keyed_source);
}

void BrokerApp::Parts::log_plugins() const {
    for (const auto& plugin : plugins->status()) {
        reload_logger().information("plugin loaded name=" + plugin.name +
                                    " kind=" + plugin.kinds.front() + " id=" + plugin.id +
                                    " version=" + plugin.version + " path=" + plugin.path +
                                    (plugin.health ? " isolated=true" : ""));
    }
    for (const auto& route : settings.routes) {
        reload_logger().information("candidate route " + settings::format_route(route));
    }
    reload_logger().information("default candidate source " + settings.default_source);
    reload_logger().information("candidate source for keyed queues " + settings.keyed_source);
}

Result<std::string> BrokerApp::Parts::reload(const Configuration& loaded) {
    // Prepare. A step here may fail, and must not change the running broker.
    if (!loaded) {
        return reject(loaded.error());
    }
    const auto environment = settings::process_environment();
    auto changes = settings::compare(effective, loaded->effective);
    const auto target = std::ranges::any_of(changes, affects_storage, &Change::option)
                            ? CheckTarget::this_process
                            : CheckTarget::open_storage;
    const auto findings = check_startup(*loaded, environment, target);
    if (!findings.problems.empty()) {
        return reject(findings.problems);
    }
    const auto new_tls = auth::make_server_tls(loaded->settings.tls);
    if (!new_tls) {
        return reject({new_tls.error().message});
    }

    // Apply. Only the first step may fail, and it changes nothing if it does.
    const auto rebuilt = plugins->reload(loaded->settings);
    if (!rebuilt) {
        return reject(rebuilt.error());
    }
    std::ranges::copy(*rebuilt, std::back_inserter(changes));
    route_sources(loaded->settings);
    parking->wake_each_scope(); // a new source learns of a scope from its first pop
    open_timers();
    const auto old_meshes = meshes->all();
    const auto mesh_errors = open_meshes();
    if (meshes->all() != old_meshes) {
        missed_hints->missed();
    }
    timer_driver->await_stopped(kDriverStopTimeout);
    // Turning TLS on or off changes every client's URL, so it needs a restart.
    // So does removing client_ca, which would open the broker before new auth options apply.
    const bool drops_ca = !settings.tls.client_ca.empty() && loaded->settings.tls.client_ca.empty();
    const bool renews_tls = settings.tls.enabled() && loaded->settings.tls.enabled() && !drops_ca;
    if (renews_tls) {
        front->use_tls(new_tls->context);
        reload_logger().information(new_tls->summary);
    }

    const auto reloadable = [&](const std::string& option) {
        return option.starts_with("tls.") ? renews_tls : is_reloadable(option);
    };
    Report report{{}, {}, loaded->warnings, announce(*cluster_routes)};
    std::ranges::copy(findings.warnings, std::back_inserter(report.warnings));
    report.warnings.append_range(ignored_weights(pop->configs(), *sources));
    for (const auto& error : mesh_errors) {
        report.warnings.push_back(error + "; the broker runs without it until the next reload");
    }
    std::ranges::partition_copy(changes, std::back_inserter(report.applied),
                                std::back_inserter(report.restart_required), reloadable,
                                &Change::option);

    // The other options keep their old values, so that every reload reports them until the restart.
    std::erase_if(effective, [&](const auto& option) { return reloadable(option.name); });
    std::ranges::copy_if(loaded->effective, std::back_inserter(effective), reloadable,
                         &settings::Effective::name);
    log_report(report);
    return to_json(report);
}

} // namespace queen::app
