// Constructs the parts that follow what other brokers change.
#include "app/broker_parts.hpp"
#include "app/plugin_services.hpp"
#include "base/await.hpp"
#include "base/text/formatted.hpp"
#include "broker/candidates/sources.hpp"
#include "broker/groups/cursor_changes.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/long_polling/parking.hpp"
#include "broker/meshes.hpp"
#include "broker/peers/cluster_routes.hpp"
#include "broker/peers/missed_hints.hpp"
#include "broker/peers/peer_hints.hpp"
#include "broker/peers/peer_writes.hpp"
#include "broker/peers/switches.hpp"
#include "broker/spool/spool.hpp"
#include "http/server/front.hpp"
#include "store/pool/executor.hpp"
#include "store/pool/pooled_database.hpp"

#include <Poco/Environment.h>
#include <Poco/Logger.h>

namespace queen::app {

void BrokerApp::Parts::make_switches() {
    using broker::SwitchKey;
    const auto changed = [this](SwitchKey key, bool enabled) {
        if (key == SwitchKey::maintenance) {
            spool->maintenance_changed();
        } else if (key == SwitchKey::pop_maintenance && enabled) {
            parking->wake_everyone(); // parked pops respond that pops are paused
        }
    };
    const auto notify_peers = [this](SwitchKey key, bool enabled) {
        plugin::Hint hint{.kind = plugin::HintKind::switched, .enabled = enabled};
        hint.subject = broker::subject_of(key);
        announcer->tell_peers(hint);
    };
    switches = std::make_unique<broker::Switches>(
        *database, *ticker, *executor, clock,
        broker::Switches::Options{
            .interval = settings.system.switches_refresh,
            .log = [](const std::string& line) { Poco::Logger::get("queend").warning(line); },
            .changed = changed,
            .stored = notify_peers});
}

/// Runs before the first request, so that a broker that starts while pops are paused serves none.
/// If the read fails, the broker starts anyway.
void BrokerApp::Parts::read_switches() {
    queen::start(switches->reload()).wait();
    switches_job.start(switches->run(switches_job.token()));
}

/// Runs before the first request, so that the splits serve with both arms from the start. If the
/// first round fails, they use arm a until one succeeds.
void BrokerApp::Parts::share_routes() {
    const auto warn = [](const std::string& line) { Poco::Logger::get("queend").warning(line); };
    const auto stop_changed = [this, warn](const std::string& line) {
        warn(line);
        parking->wake_each_scope(); // arm b may have parked pops for a long time
    };
    cluster_routes = std::make_unique<broker::ClusterRoutes>(broker::ClusterRoutes::Dependencies{
        *database, *sources, *ticker, *executor, clock, peer_writes->process(), settings.server_id,
        formatted("{}:{}", Poco::Environment::nodeName(), front->port()), warn, stop_changed});
    queen::start(cluster_routes->announce()).wait();
    cluster_routes_job.start(cluster_routes->run(cluster_routes_job.token()));
}

/// Runs before a mesh can receive hints.
void BrokerApp::Parts::make_peer_hints() {
    const auto read_repairs = [this] { cursor_watcher->poll_soon(); };
    const auto read_switches = [this] { switches->request_reload(); };
    const auto resync = [this] {
        // Changed and deleted queues need no step here, because the next claim reports them.
        for (const auto& entry : sources->all()) {
            entry.source->missed();
        }
        parking->wake_each_scope();
        cursor_watcher->poll_soon();
        switches->request_reload();
    };
    missed_hints = std::make_unique<broker::MissedHints>(*executor, *ticker, clock, resync);
    peer_hints = std::make_unique<broker::PeerHints>(
        read_reseed_page, *pop, *announcer, *parking, *encryption, *executor, clock,
        broker::PeerHints::Callbacks{.moved = read_repairs,
                                     .switched = read_switches,
                                     .missed = [this] { missed_hints->missed(); }},
        broker::PeerHints::Options{.tenants = settings.tenancy.header || settings.auth.enabled});
    plugin_services->hear(*peer_hints);
    peer_writes = std::make_unique<broker::PeerWrites>(
        broker::PeerWrites::Dependencies{*database, pop->consumers(), *announcer, *work_probe,
                                         *ticker, *executor, clock, read_repairs},
        settings.pop.peer_poll_interval);
}

} // namespace queen::app
