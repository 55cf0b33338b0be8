// Loads the plugins and connects them to the broker.
#include "app/broker_parts.hpp"
#include "app/part_options.hpp"
#include "app/plugin_services.hpp"
#include "base/text/formatted.hpp"
#include "broker/candidates/cluster_shares.hpp"
#include "broker/long_polling/parking.hpp"
#include "broker/meshes.hpp"
#include "broker/peers/switches.hpp"
#include "broker/pop/pop.hpp"
#include "broker/timers/active_driver.hpp"
#include "metrics/activity.hpp"
#include "pluginhost/plugin_check.hpp"
#include "pluginhost/plugin_host.hpp"
#include "pluginhost/stamp.hpp"
#include "store/pool/database_address.hpp"
#include "store/pool/disk_guard.hpp"
#include "store/pool/executor.hpp"
#include "store/pool/pooled_database.hpp"

#include <Poco/Logger.h>

namespace queen::app {
namespace {

/// A sanitizer slows a correct plugin enough to get it paused, and cannot check a paused plugin.
pluginhost::PluginHost::Config with_limits(pluginhost::PluginHost::Config config) {
    constexpr int kSanitizerSlowdown = 30; // a guess, with room to spare
    if ((pluginhost::this_build().build & (QUEEN_BUILD_ASAN | QUEEN_BUILD_TSAN)) != 0) {
        config.limits.budget *= kSanitizerSlowdown;
        config.limits.wait_budget *= kSanitizerSlowdown;
        config.isolation.reply_timeout *= kSanitizerSlowdown;
    }
    return config;
}

} // namespace

/// Runs first, so that an incompatible plugin is found before a cluster is created.
Result<void> BrokerApp::Parts::validate_plugins(const std::stop_token&) {
    const auto [problems, warnings] =
        pluginhost::check_configuration({settings, effective, {}}, settings::process_environment());
    for (const auto& warning : warnings) {
        Poco::Logger::get("queend").warning(warning);
    }
    if (!problems.empty()) {
        return fail(Errc::invalid_argument, joined(problems, "\n"));
    }
    return {};
}

Result<void> BrokerApp::Parts::load_plugins(const std::stop_token&) {
    activity = std::make_shared<metrics::Activity>(clock);
    parking = std::make_unique<broker::Parking>(*ticker, clock, backoff(settings.pop));
    read_reseed_page = broker::reseed_page_reader(*database, *executor, clock,
                                                  settings.database.statement_timeout);
    plugin_services = std::make_unique<PluginServices>(
        *parking, read_reseed_page, *executor, *ticker, clock,
        broker::Reseeder::Options{
            .parallel = parallel_reseeds(session_count(settings)),
            .limited = [this](const auto&... partition) { pop->hide(partition...); }},
        [this] { return address->plugin_conninfo(); });
    cluster_shares = std::make_unique<broker::ClusterShares>(*database, clock);
    pluginhost::HostServices services = plugin_services->services();
    services.cluster_share = std::bind_front(&broker::ClusterShares::part, cluster_shares.get());
    services.scope_error = [counts = activity](auto source, const auto& scope, auto text) {
        counts->events.add({std::string(scope.queue.tenant), std::string(scope.queue.name),
                            metrics::QueueEvent::Kind::source_error, std::string(source),
                            std::string(text)});
    };
    plugins = std::make_unique<pluginhost::PluginHost>(
        with_limits({.folders = settings.plugin_folders,
                     .environment = settings::process_environment(),
                     .inherited = inherited(effective)}),
        std::move(services));
    const auto problems = plugins->load(settings.plugins);
    if (!problems.empty()) {
        return fail(Errc::invalid_argument, joined(problems, "\n"));
    }
    route_sources(settings);
    log_plugins();
    meshes = std::make_unique<broker::Meshes>();
    plugin_services->attach(*plugins);
    return {};
}

/// Starts the timer driver that the plugin host has now, in place of any earlier one.
void BrokerApp::Parts::open_timers() {
    timer_driver->replace(plugins->timer_driver(),
                          [this](auto host) { plugins->serve_timers(std::move(host)); });
}

/// Starts the meshes that the plugin host has now, in place of any earlier ones. Runs when pops are
/// being served, so that hints reach the waiting ones.
std::vector<std::string> BrokerApp::Parts::open_meshes() {
    std::vector<broker::Meshes::Entry> links;
    for (auto& loaded : plugins->meshes()) {
        links.push_back({loaded.name, std::move(loaded.mesh)});
    }
    std::vector<std::string> errors;
    for (auto& failure : meshes->replace(std::move(links))) {
        plugins->unload(failure.name); // so that the next reload creates it again
        errors.push_back(std::move(failure.message));
    }
    return errors;
}

} // namespace queen::app
