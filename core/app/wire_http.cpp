// Connects the metrics and the HTTP routes to the parts that serve them.
#include "app/broker_metrics.hpp"
#include "app/broker_parts.hpp"
#include "app/candidates_report.hpp"
#include "app/logging.hpp"
#include "app/mesh_report.hpp"
#include "app/part_options.hpp"
#include "app/plugin_services.hpp"
#include "base/json/json.hpp"
#include "broker/ack/ack.hpp"
#include "broker/candidates/sources.hpp"
#include "broker/claims/consumer_batches.hpp"
#include "broker/engine.hpp"
#include "broker/kv/kv.hpp"
#include "broker/maintenance/scheduler.hpp"
#include "broker/peers/missed_hints.hpp"
#include "broker/peers/peer_hints.hpp"
#include "broker/peers/switches.hpp"
#include "broker/pop/pop.hpp"
#include "broker/push/group_commit.hpp"
#include "broker/retention/retention.hpp"
#include "broker/statistics/event_reporter.hpp"
#include "broker/timers/active_driver.hpp"
#include "broker/transactions/transaction.hpp"
#include "broker/workers/reports.hpp"
#include "console_files.hpp"
#include "http/routing/router.hpp"
#include "http/server/front.hpp"
#include "pluginhost/plugin_host.hpp"
#include "store/pool/disk_guard.hpp"
#include "store/pool/executor.hpp"
#include "store/pool/pooled_database.hpp"

#include <Poco/Logger.h>

namespace queen::app {
namespace {

struct BatchStats {
    std::string_view statement;
    store::Lane lane;
    Permits::Stats permits;
};

Task<std::string> scrape(const BrokerMetrics& local, broker::ClusterMetricsCache& cache) {
    const auto cluster = co_await cache.get();
    co_return local.prometheus(cluster.get());
}

} // namespace

void BrokerApp::Parts::make_metrics() {
    const auto batches = [this] {
        std::vector<BatchStats> all;
        for (const auto& [statement, stats] : acks->permits()) {
            all.push_back({statement, store::Lane::ack, stats});
        }
        all.push_back({"transaction_multi", store::Lane::push, transactions->permits()});
        all.push_back({"push_multi", store::Lane::push, group_commit->permits()});
        all.push_back({"kv_put_multi", store::Lane::push, kv->put_permits()});
        using Kind = broker::ConsumerBatches::Kind;
        // The first three share their permits, and their waiting requests count once.
        auto ordered = consumer_batches->permits(Kind::ordered);
        all.push_back({"pop_list", store::Lane::pop, ordered});
        ordered.waiting = 0;
        all.push_back({"ack_multi", store::Lane::ack, ordered});
        all.push_back({"pop_specific", store::Lane::pop, ordered});
        all.push_back({"pop_unordered", store::Lane::pop, consumer_batches->permits(Kind::shared)});
        all.push_back(
            {"pop_separate", store::Lane::pop, consumer_batches->permits(Kind::separate)});
        return all;
    };
    const auto permits = [batches](metrics::Page& page) {
        for (const auto& batch : batches()) {
            collect_permits(page, batch.statement, batch.permits);
        }
    };
    // A backlog forms in front of the permits, so it counts as waiting for the database too.
    const auto admission = [this, batches] {
        auto pool = executor->statistics();
        for (const auto& batch : batches()) {
            pool.lanes[static_cast<std::size_t>(batch.lane)].waiting += batch.permits.waiting;
        }
        return pool;
    };
    metrics = std::make_unique<BrokerMetrics>(
        BrokerMetrics::Parts{
            .activity = activity,
            .parking = *parking,
            .switches = *switches,
            .spool = *spool,
            .relay = *relay,
            .segment_cache = *segment_cache,
            .ack_registry = ack_registry.get(),
            .dedup = dedup.get(),
            .sources = *sources,
            .meshes = *meshes,
            .peer_hints = *peer_hints,
            .reseeds = [this] { return plugin_services->reseeds(); },
            .plugins = [this] { return plugins->status(); },
            .tasks = [this] { return scheduler->stats(); },
            .retention = [this] { return retention->stats(); },
            .timers =
                [this](metrics::Page& page) {
                    if (const auto driver = timer_driver->get()) {
                        collect_timers(page, *firing_metrics, *driver);
                    }
                },
            .permits = permits,
            .executor = admission,
            .statements = database->statements(),
            .front = [this] { return front->statistics(); },
            .limits =
                [this](metrics::Page& page) {
                    collect_limits(page, disk->status(), responses.sending(), dropped_log_lines());
                },
            .differing_routes = [this] { return cluster_routes->warnings().size(); }},
        *ticker, *executor, clock,
        [](const std::string& line) { Poco::Logger::get("metrics").information(line); });
}

void BrokerApp::Parts::make_routes() {
    event_reporter = std::make_unique<broker::EventReporter>(broker::EventReporter::Dependencies{
        *database, activity->events, activity->tasks, activity->groups, pop->consumers(), *ticker,
        *executor, clock,
        [](const std::string& line) { Poco::Logger::get("queend").warning(line); }});
    worker_reports = std::make_unique<broker::WorkerReports>(*database, *executor, *ticker, clock,
                                                             stopping.get_token());
    engine = std::make_unique<broker::Engine>(broker::Engine{
        .database = *database,
        .reads = reads,
        .segments = *segments,
        .encryption = *encryption,
        .clock = clock,
        .ticker = *ticker,
        .workers = *executor,
        .stopping = stopping.get_token(),
        .announcer = *announcer,

        .spool = *spool,
        .originals = *originals,
        .pending_limits = *pending_limits,
        .queue_modes = queue_modes,

        .pop = *pop,

        .acks = *acks,
        .transactions = *transactions,

        .timers = *timers,
        .kv = *kv,

        .dead_letters = *dead_letters,
        .replayer = *replayer,
        .messages = *messages,
        .fetcher = *fetcher,
        .queue_lookup = *queue_lookup,

        .readiness = *readiness,
        .statistics = *statistics,
        .events = *event_reporter,
        .worker_reports = *worker_reports,
        .switches = *switches,
    });
    routes = std::make_unique<http::Routes>(http::Services{
        .engine = *engine,
        .workers = *executor,
        .settings = settings,
        .version = QUEEN_VERSION,
        .console_file = console::file,
        .plugins = [this](json::Writer& writer) { write_status(writer, plugins->status()); },
        .candidates =
            [this](json::Writer& writer) {
                write_candidates(writer, *sources->table(), plugins->status(),
                                 cluster_routes->warnings());
            },
        .lift_stop = [this](std::string id) { return cluster_routes->lift(std::move(id)); },
        .reload =
            [this] {
                return suspend<Result<std::string>>(
                    std::bind_front(&ReloadRequests::add, &reloads));
            },
        .mesh =
            [this](json::Writer& writer) {
                write_mesh(writer, settings.server_id, *meshes, peer_hints->stats(),
                           peer_hints->waiting(), missed_hints->pending(), plugins->status());
            },
        .timers_fired = [this] { return timer_driver->get() && switches->timers_fire(); },
        .metrics = [this](json::Writer& writer) { metrics->write_json(writer); },
        .prometheus = [this] { return scrape(*metrics, *cluster_metrics); },
        .can_encrypt = cipher != nullptr,
        .verifier = verifier.get(),
        .responses = &responses,
        .disk_full = [this] { return disk->status().full; }});
}

} // namespace queen::app
