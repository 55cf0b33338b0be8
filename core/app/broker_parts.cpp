// app/broker_parts.cpp - the steps of a start, each of which makes parts in the order of their
// list.
#include "app/broker_parts.hpp"

#include "app/part_options.hpp"
#include "auth/authenticator.hpp"
#include "auth/tls_context.hpp"
#include "base/await.hpp"
#include "broker/maintenance/lease_purge.hpp"
#include "broker/push/append.hpp"
#include "model/uuid7.hpp"
#include "pluginhost/plugin_check.hpp"
#include "settings/secrets.hpp"
#include "store/pg/segment_splitter.hpp"
#include "store/pool/conninfo.hpp"
#include "store/pool/pg_session.hpp"
#include "store/schema/installer.hpp"

#include <Poco/Logger.h>

#include <future>

namespace queen::app {
namespace {

/// Connections of an embedded server: for two brokers of this size, since another one may use it by
/// url, and beside their pools an installer's two and a few for the operator's psql.
constexpr int kBrokers = 2;
constexpr int kSpareConnections = 16;

/// The period of a task that runs once in the life of a database.
constexpr std::chrono::milliseconds kNeverAgain = std::chrono::days{36'500};

std::string joined(const settings::Problems& problems) {
    std::string text;
    for (const auto& problem : problems) {
        text += (text.empty() ? "" : "\n") + problem;
    }
    return text;
}

} // namespace

/// Before anything is started: a plugin that does not fit must not cost a new cluster.
Result<void> BrokerApp::Parts::judge_plugins(const std::stop_token&) {
    const auto [problems, warnings] =
        pluginhost::check_configuration({settings, effective, {}}, settings::process_environment());
    for (const auto& warning : warnings) {
        Poco::Logger::get("queend").warning(warning);
    }
    if (!problems.empty()) {
        return fail(Errc::invalid_argument, joined(problems));
    }
    return {};
}

/// What protects messages and who may ask for them: before anything listens.
Result<void> BrokerApp::Parts::prepare_security(const std::stop_token&) {
    auto& logger = Poco::Logger::get("queend");
    const auto listener_tls = auth::make_server_tls(settings.tls);
    if (!listener_tls) {
        return fail(listener_tls.error());
    }
    tls = listener_tls->context;
    logger.information(listener_tls->summary);
    for (const auto& warning : listener_tls->warnings) {
        logger.warning(warning);
    }
    if (!settings.encryption.key.empty()) {
        auto made = Cipher::from_hex(settings.encryption.key);
        if (!made) {
            return fail(made.error().code, "encryption.key: " + made.error().message);
        }
        cipher = std::make_shared<const Cipher>(std::move(*made));
    }
    logger.information(
        cipher ? "encryption on: encrypted queues use AES-256-GCM"
               : "encryption off: encrypted queues reject messages until encryption.key is set");
    if (settings.auth.enabled) {
        key_reader = std::make_unique<TickerThread>(clock);
        auto made =
            auth::make_verifier(settings.auth, {*key_reader, clock, [](const std::string& line) {
                                                    Poco::Logger::get("queend").warning(line);
                                                }});
        if (!made) {
            return fail(std::move(made).error());
        }
        verifier = std::move(*made);
    }
    logger.information(verifier ? "authentication on: algorithm " + settings.auth.algorithm
                                : std::string("authentication off: requests need no token"));
    if (settings.tenancy.header) {
        logger.information("tenancy on: the x-queen-tenant header selects the tenant");
    }
    return {};
}

Result<void> BrokerApp::Parts::open_database(const std::stop_token& stop) {
    const auto sessions = session_count(settings);
    auto url = settings.database.url;
    if (settings.database.embedded) {
        auto started = EmbeddedPostgres::start(
            {.data_directory = settings.data_directory,
             .max_connections = kBrokers * static_cast<int>(sessions) + kSpareConnections});
        if (!started) {
            return fail(std::move(started).error());
        }
        postgres = std::move(*started);
        url = postgres->conninfo();
    }
    guard_disk();
    auto complete = store::complete_conninfo(url);
    if (!complete) {
        return fail(std::move(complete).error());
    }
    store::DatabaseAddress::Reload reload;
    if (const auto& file = settings.database.url_file; !file.empty()) {
        reload = [file] {
            auto text = settings::read_secret_file("file:" + file, {});
            return text.and_then(settings::check_uri_password).and_then([&text] { return text; });
        };
    }
    address = std::make_shared<store::DatabaseAddress>(*complete, std::move(reload));
    store::Installer installer(address, {.apply = settings.database.apply_schema});
    const std::stop_callback interrupt(stop, [&installer] { installer.interrupt(); });
    auto installed = installer.run();
    if (!installed) {
        return fail(std::move(installed).error());
    }
    const auto limits = store::StatementLimits::around(settings.database.statement_timeout);
    executor = std::make_unique<store::Executor>(
        store::Executor::Options{.sessions = sessions, .spare_sessions = sessions / 8},
        [this, limits]() -> std::unique_ptr<store::Session> {
            return disk->guard(std::make_unique<store::PgSession>(address, limits));
        },
        clock);
    asker.emplace(*executor);
    database = std::make_unique<store::PooledDatabase>(*executor, asker->statements(), clock,
                                                       settings.database.statement_timeout);
    segments = std::make_unique<broker::Segments>(*database, *executor, clock,
                                                  settings.database.statement_timeout,
                                                  static_cast<int>(settings.zstd_level));
    splitter = std::make_shared<store::SegmentSplitter>(
        store::SegmentSplitter{std::bind_front(&broker::Segments::report, segments.get())});
    store = std::make_unique<store::PgStore>(*asker, max_batches(sessions), clock, splitter);
    Poco::Logger::get("queend").information("database " + store::describe_conninfo(*complete) +
                                            " sessions=" + std::to_string(sessions));
    return {};
}

Result<void> BrokerApp::Parts::load_plugins(const std::stop_token&) {
    ticker = std::make_unique<TickerThread>(clock);
    parking = std::make_unique<broker::Parking>(*ticker, clock, backoff(settings.pop));
    read_reseed_page = broker::reseed_page_reader(*database, *executor, clock,
                                                  settings.database.statement_timeout);
    plugin_services = std::make_unique<PluginServices>(
        *parking, read_reseed_page, *executor, *ticker, clock,
        broker::Reseeder::Options{.parallel = parallel_reseeds(session_count(settings))},
        [this] { return address->plugin_conninfo(); });
    plugins = std::make_unique<pluginhost::PluginHost>(
        pluginhost::PluginHost::Config{.folders = settings.plugin_folders,
                                       .environment = settings::process_environment(),
                                       .inherited = inherited(effective),
                                       .limits = {}},
        plugin_services->services());
    const auto problems = plugins->load(settings.plugins);
    if (!problems.empty()) {
        return fail(Errc::invalid_argument, joined(problems));
    }
    route_sources(settings);
    log_plugins();
    std::vector<broker::Meshes::Entry> links;
    for (auto& loaded : plugins->meshes()) {
        links.push_back({loaded.name, std::move(loaded.mesh)});
    }
    meshes = std::make_unique<broker::Meshes>(std::move(links));
    plugin_services->attach(*plugins);
    return {};
}

/// What other brokers say, before a mesh could hear them.
void BrokerApp::Parts::open_mesh() {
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
        broker::PeerHints::Options{.tenants = settings.tenancy.header});
    plugin_services->hear(*peer_hints);
}

/// The driver had ticks before and nothing to ask: it is told to look at once.
void BrokerApp::Parts::open_timers() {
    timer_driver = plugins->timer_driver();
    if (!timer_driver) {
        return;
    }
    timer_firing = std::make_shared<broker::TimerFiring>(
        broker::TimerFiring::Services{
            .database = *database,
            .announcer = *announcer,
            .activity = *activity,
            .metrics = firing_metrics,
            .ticker = *ticker,
            .workers = *executor,
            .clock = clock,
            .zstd_level = static_cast<int>(settings.zstd_level),
            .enabled = [this] { return switches->timers_fire() && !disk->status().full; }},
        timer_driver);
    plugins->serve_timers(timer_firing);
    timer_driver->scheduled(clock.now());
}

/// Once this broker serves pops: what peers say from here on reaches those who wait.
Result<void> BrokerApp::Parts::start_meshes() {
    for (const auto& entry : meshes->all()) {
        try {
            entry.link->start();
        } catch (const std::exception& e) {
            return fail(Errc::invalid_argument, e.what());
        }
    }
    return {};
}

void BrokerApp::Parts::open_system() {
    readiness = std::make_unique<broker::Readiness>(*database, *ticker, clock);
    statistics = std::make_unique<broker::Statistics>(*database, *executor, clock);
    cluster_metrics =
        std::make_unique<broker::ClusterMetricsCache>(*database, *ticker, *executor, clock);
}

/// Runs before the first request, so that a broker that starts while pops are paused serves none.
/// If the read fails, the broker starts anyway.
void BrokerApp::Parts::read_switches() {
    queen::start(switches->reload()).wait();
    switches_job.start(switches->run(switches_job.token()));
}

/// Tasks are added before the scheduler starts, which is the last thing of a start.
Result<void> BrokerApp::Parts::plan_maintenance(const std::stop_token&) {
    using std::chrono::days;
    const auto& options = settings.maintenance;
    retention = std::make_unique<broker::Retention>(
        *database, clock,
        broker::Retention::Options{.batch = static_cast<std::int32_t>(options.retention_batch),
                                   .parallel =
                                       static_cast<std::size_t>(options.retention_parallelism),
                                   .due_cap = static_cast<std::size_t>(options.retention_due_cap),
                                   .cleanup = options.partition_cleanup,
                                   .idle = days(options.partition_cleanup_days),
                                   .history = days(options.history_days)});
    scheduler = std::make_unique<broker::Scheduler>(
        *database, *ticker, *executor, clock,
        broker::Scheduler::Options{
            .holder = settings.server_id,
            .warn = [](const std::string& line) { Poco::Logger::get("queend").warning(line); }});
    scheduler->add("retention", options.retention_interval,
                   [this](const auto& lease) { return retention->run(lease); });
    scheduler->add_batched("kv_sweep", std::chrono::minutes{1},
                           [this] { return broker::sweep_keys(*database); });
    scheduler->add_batched("dedup_index_purge", std::chrono::minutes{1},
                           [this] { return broker::purge_dedup_index(*database); });
    scheduler->add_batched("lease_purge", std::chrono::seconds{30},
                           broker::lease_purge_step(*database));
    scheduler->add("stats_refresh", settings.system.statistics_interval,
                   [this](const auto& lease) { return statistics->refresh_if_due(lease); });
    scheduler->add("retention_watermark",
                   options.safety_walk.count() > 0 ? options.safety_walk : kNeverAgain,
                   [this](const auto& lease) { return retention->repair_watermarks(lease); });
    return {};
}

Result<void> BrokerApp::Parts::open_network(const std::stop_token&) {
    activity = std::make_shared<metrics::Activity>(clock);
    announcer = std::make_unique<broker::Announcer>(*sources, *parking, meshes.get());
    make_switches();
    make_push();
    make_spool();
    make_pop_and_ack();
    make_transactions_and_timers();
    make_admin();
    make_analytics();
    open_system();
    open_mesh();
    make_metrics();
    make_routes();
    read_switches();
    if (auto started = queen::start(spool->start()).get(); !started) {
        return started;
    }
    open_timers();
    auto listening = http::Front::listen(settings.listen_address, settings.port,
                                         front_limits(settings.limits), *routes);
    if (!listening) {
        return fail(std::move(listening).error());
    }
    front = std::move(*listening);
    front->use_tls(std::move(tls));
    metrics->start();
    start_recording();
    cursor_job.start(cursor_watcher->run(cursor_job.token()));
    front->start();
    if (auto started = start_meshes(); !started) {
        return started;
    }
    scheduler_job.start(scheduler->run(scheduler_job.token()));
    return {};
}

} // namespace queen::app
