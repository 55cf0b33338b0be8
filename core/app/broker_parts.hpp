#pragma once
#include "app/background_job.hpp"
#include "app/broker_app.hpp"
#include "base/response_budget.hpp"
#include "base/ticker.hpp"
#include "broker/candidates/reseed_pages.hpp"
#include "broker/jobs/queue_modes.hpp"
#include "broker/shared_reads.hpp"

#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

// Only declared here, so that each file that connects parts compiles just the ones it uses.
struct ssl_ctx_st;
namespace queen {
class Cipher;
}
namespace queen::auth {
class Verifier;
}
namespace queen::broker {
class AckRegistry;
class Acks;
class ActiveDriver;
class AnalyticsRecorder;
class Announcer;
class ClusterMetricsCache;
class ConsumerBatches;
class CursorWatcher;
class DeadLetterBrowser;
class DedupCache;
class Encryption;
struct Engine;
class Fetcher;
class FiringMetrics;
class GroupCommit;
class KeyValues;
class Meshes;
class MessageBrowser;
class MissedHints;
class Moves;
class Parking;
class PeerHints;
class ClusterRoutes;
class ClusterShares;
class EventReporter;
class PeerWrites;
class Originals;
class PendingLimits;
class Pop;
class QueueLookup;
class Readiness;
class Relay;
class WorkProbe;
class Replayer;
class Retention;
class Scheduler;
class SegmentCache;
class Segments;
class Sources;
class Spool;
class Statistics;
class Switches;
class Timers;
class Transactions;
class WorkerReports;
} // namespace queen::broker
namespace queen::http {
class Front;
class Handler;
class Routes;
} // namespace queen::http
namespace queen::metrics {
struct Activity;
}
namespace queen::pluginhost {
class PluginHost;
}
namespace queen::store {
class DatabaseAddress;
class DiskGuard;
class Executor;
class PooledDatabase;
} // namespace queen::store

namespace queen::app {

class BrokerMetrics;
class DiskKeeper;
class EmbeddedPostgres;
class PluginServices;

/// In the order in which they are made; stop() takes them down in the order that shutdown
/// needs.
struct BrokerApp::Parts {
    Parts(const settings::Loaded& loaded, ReloadRequests& requests, Timing timing);
    ~Parts();

    Result<void> validate_plugins(const std::stop_token& stop);
    Result<void> prepare_security(const std::stop_token& stop);
    Result<void> open_database(const std::stop_token& stop);
    Result<void> load_plugins(const std::stop_token& stop);
    Result<void> plan_maintenance(const std::stop_token& stop);
    Result<void> open_network(const std::stop_token& stop);
    void guard_disk();
    void make_switches();
    void make_push();
    void make_spool();
    void make_relay();
    void make_pop_and_ack();
    void make_transactions_and_timers();
    void make_admin();
    void make_analytics();
    void make_metrics();
    void make_routes();
    /// @return the handler of the listener: the SQS service in front of the routes, if it is
    /// enabled
    http::Handler& make_sqs();
    void open_system();
    void make_peer_hints();
    void open_timers();
    /// @return the error of each mesh that failed to start
    std::vector<std::string> open_meshes();
    void read_switches();
    void share_routes();
    void start_recording();
    void route_sources(const settings::Settings& wanted);
    void log_plugins() const;
    Result<std::string> reload(const Configuration& loaded);

    const settings::Settings settings;          ///< as of startup
    std::vector<settings::Effective> effective; ///< as of the last reload; main thread only
    ReloadRequests& reloads;
    const Clock& clock;
    ResponseBudget responses{settings.limits.responses_in_flight_bytes};
    std::unique_ptr<EmbeddedPostgres> postgres;
    std::unique_ptr<DiskKeeper> disk_keeper; ///< null with an external database
    std::unique_ptr<store::DiskGuard> external_disk;
    store::DiskGuard* disk = nullptr; ///< the guard of one of these two
    std::shared_ptr<store::DatabaseAddress> address;
    std::unique_ptr<store::Executor> executor;
    std::unique_ptr<store::PooledDatabase> database;
    broker::SharedReads reads{clock, settings.database.statement_timeout};

    std::unique_ptr<broker::Segments> segments;
    std::unique_ptr<broker::SegmentCache> segment_cache;
    std::unique_ptr<broker::ConsumerBatches> consumer_batches;
    std::unique_ptr<Ticker> ticker;
    std::unique_ptr<broker::Parking> parking;
    broker::ReadReseedPage read_reseed_page;
    std::unique_ptr<broker::ClusterShares> cluster_shares;
    BackgroundJob cluster_shares_job;
    std::unique_ptr<PluginServices> plugin_services;
    std::unique_ptr<pluginhost::PluginHost> plugins;
    std::unique_ptr<broker::Sources> sources;
    std::unique_ptr<broker::ClusterRoutes> cluster_routes;
    BackgroundJob cluster_routes_job;
    std::unique_ptr<broker::Meshes> meshes;
    std::shared_ptr<ssl_ctx_st> tls;      ///< until the HTTP server takes it; null: plain HTTP
    std::shared_ptr<const Cipher> cipher; ///< null: no key
    std::shared_ptr<broker::Encryption> encryption;
    std::unique_ptr<TickerThread> key_reader; ///< reads published keys, which may take seconds
    std::shared_ptr<const auth::Verifier> verifier; ///< null: authentication is off
    std::shared_ptr<metrics::Activity> activity;
    std::unique_ptr<broker::WorkProbe> work_probe;
    BackgroundJob work_probe_job;
    std::unique_ptr<broker::Announcer> announcer;
    std::unique_ptr<broker::DedupCache> dedup; ///< null when switched off
    std::unique_ptr<broker::Originals> originals;
    std::unique_ptr<broker::GroupCommit> group_commit;
    std::unique_ptr<TickerThread> spool_thread;
    std::unique_ptr<broker::Spool> spool;
    std::unique_ptr<broker::PendingLimits> pending_limits;
    BackgroundJob pending_limits_job;
    std::unique_ptr<broker::Pop> pop;
    std::unique_ptr<broker::AckRegistry> ack_registry; ///< null when switched off
    std::unique_ptr<broker::Acks> acks;
    std::unique_ptr<broker::Transactions> transactions;
    std::unique_ptr<broker::FiringMetrics> firing_metrics;
    std::unique_ptr<broker::ActiveDriver> timer_driver;
    std::unique_ptr<broker::Timers> timers;
    std::unique_ptr<broker::Relay> relay;
    BackgroundJob relay_job;
    broker::QueueModes queue_modes;
    std::stop_source stopping;
    std::unique_ptr<broker::KeyValues> kv;
    std::unique_ptr<broker::Readiness> readiness;
    std::unique_ptr<broker::Switches> switches;
    BackgroundJob switches_job;
    std::unique_ptr<broker::Statistics> statistics;
    BackgroundJob cluster_counts_job;
    std::unique_ptr<broker::EventReporter> event_reporter;
    BackgroundJob event_job;
    std::unique_ptr<broker::WorkerReports> worker_reports;
    BackgroundJob checks_job;
    BackgroundJob undecryptable_job;
    BackgroundJob switch_changes_job;
    std::unique_ptr<broker::PeerWrites> peer_writes;
    BackgroundJob peer_writes_job;
    std::unique_ptr<broker::ClusterMetricsCache> cluster_metrics;
    std::unique_ptr<broker::Retention> retention;
    std::unique_ptr<broker::CursorWatcher> cursor_watcher;
    BackgroundJob cursor_job;
    std::unique_ptr<broker::Scheduler> scheduler;
    BackgroundJob scheduler_job;
    std::unique_ptr<broker::MissedHints> missed_hints;
    std::unique_ptr<broker::PeerHints> peer_hints;
    /// For messages and dead letters, so that browsing them cannot starve the statistics.
    broker::SharedReads browsing{clock, settings.database.statement_timeout};
    std::unique_ptr<broker::DeadLetterBrowser> dead_letters;
    std::unique_ptr<broker::Replayer> replayer;
    std::unique_ptr<broker::MessageBrowser> messages;
    std::unique_ptr<broker::Fetcher> fetcher;
    std::unique_ptr<broker::QueueLookup> queue_lookup;
    std::unique_ptr<broker::AnalyticsRecorder> recorder; ///< null when switched off
    BackgroundJob recorder_job;
    std::unique_ptr<BrokerMetrics> metrics;
    std::unique_ptr<broker::Engine> engine;
    std::unique_ptr<http::Routes> routes;
    std::shared_ptr<broker::Moves> moves; ///< null without the SQS API
    std::shared_ptr<http::Handler> sqs_service;
    std::unique_ptr<http::Front> front;
};

} // namespace queen::app
