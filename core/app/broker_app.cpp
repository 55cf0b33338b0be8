#include "app/broker_app.hpp"

#include "app/broker_metrics.hpp"
#include "app/broker_parts.hpp"
#include "app/embedded/disk_keeper.hpp"
#include "app/embedded/embedded_postgres.hpp"
#include "app/part_options.hpp"
#include "app/plugin_services.hpp"
#include "auth/verifier.hpp"
#include "base/await.hpp"
#include "broker/ack/ack.hpp"
#include "broker/ack/ack_registry.hpp"
#include "broker/analytics/recorder.hpp"
#include "broker/candidates/cluster_shares.hpp"
#include "broker/candidates/sources.hpp"
#include "broker/claims/consumer_batches.hpp"
#include "broker/dead_letters/replay.hpp"
#include "broker/engine.hpp"
#include "broker/enqueue/relay.hpp"
#include "broker/fetch/fetcher.hpp"
#include "broker/groups/cursor_changes.hpp"
#include "broker/jobs/hidden_messages.hpp"
#include "broker/kv/kv.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/long_polling/parking.hpp"
#include "broker/maintenance/scheduler.hpp"
#include "broker/meshes.hpp"
#include "broker/messages/dead_letters.hpp"
#include "broker/messages/message_browser.hpp"
#include "broker/peers/cluster_routes.hpp"
#include "broker/peers/missed_hints.hpp"
#include "broker/peers/peer_hints.hpp"
#include "broker/peers/peer_writes.hpp"
#include "broker/peers/readiness.hpp"
#include "broker/peers/switches.hpp"
#include "broker/pop/pop.hpp"
#include "broker/push/dedup_cache.hpp"
#include "broker/push/encryption.hpp"
#include "broker/push/group_commit.hpp"
#include "broker/push/pending_limits.hpp"
#include "broker/queues/queue_lookup.hpp"
#include "broker/retention/retention.hpp"
#include "broker/segments.hpp"
#include "broker/spool/spool.hpp"
#include "broker/statistics/cluster_metrics.hpp"
#include "broker/statistics/event_reporter.hpp"
#include "broker/statistics/statistics.hpp"
#include "broker/timers/active_driver.hpp"
#include "broker/timers/firing_metrics.hpp"
#include "broker/timers/timers.hpp"
#include "broker/transactions/transaction.hpp"
#include "broker/work_probe.hpp"
#include "broker/workers/reports.hpp"
#include "broker/workflows/checks.hpp"
#include "http/routing/router.hpp"
#include "http/server/front.hpp"
#include "metrics/activity.hpp"
#include "model/encryption.hpp"
#include "pluginhost/plugin_host.hpp"
#include "store/pool/database_address.hpp"
#include "store/pool/disk_guard.hpp"
#include "store/pool/executor.hpp"
#include "store/pool/pooled_database.hpp"

#include <Poco/Logger.h>

#include <algorithm>
#include <future>

namespace queen::app {
namespace {

/// How long a stopping broker waits until something last is in the database: counts that are not
/// told then are missing from the totals, timers in hand wait for the end of their lease.
constexpr std::chrono::milliseconds kLastCalls{2'000};

/// @param stop takes what it calls when it is over
template <class Stop>
void stop_and_wait(std::chrono::milliseconds grace, Stop stop) {
    const auto over = std::make_shared<std::promise<void>>();
    stop([over] { over->set_value(); });
    over->get_future().wait_for(std::min(grace, kLastCalls));
}

} // namespace

BrokerApp::Parts::Parts(const settings::Loaded& loaded, ReloadRequests& requests, Timing timing)
    : settings(loaded.settings), effective(loaded.effective), reloads(requests),
      clock(timing.clock), ticker(std::move(timing.ticker)) {}

BrokerApp::Parts::~Parts() = default;

Result<void> BrokerApp::Parts::open_network(const std::stop_token&) {
    announcer = std::make_unique<broker::Announcer>(*sources, *parking, meshes.get());
    make_switches();
    make_push();
    make_spool();
    make_pop_and_ack();
    make_transactions_and_timers();
    make_relay();
    make_admin();
    make_analytics();
    open_system();
    make_peer_hints();
    make_metrics();
    make_routes();
    read_switches();
    if (auto started = queen::start(spool->start()).get(); !started) {
        return started;
    }
    open_timers();
    auto listening = http::Front::listen(settings.listen_address, settings.port,
                                         front_limits(settings.limits), make_sqs());
    if (!listening) {
        return fail(std::move(listening).error());
    }
    front = std::move(*listening);
    front->use_tls(std::move(tls));
    share_routes();
    metrics->start();
    start_recording();
    cursor_job.start(cursor_watcher->run(cursor_job.token()));
    pending_limits_job.start(
        pending_limits->run(*ticker, *executor, *work_probe, pending_limits_job.token()));
    cluster_shares_job.start(cluster_shares->run(*ticker, *executor, cluster_shares_job.token()));
    event_job.start(event_reporter->run(event_job.token()));
    checks_job.start(broker::run_job_checks(
        *engine, *work_probe,
        [](const std::string& line) { Poco::Logger::get("queend").warning(line); },
        checks_job.token()));
    if (engine->encryption.cipher() != nullptr) {
        undecryptable_job.start(broker::retry_undecryptable(*engine, undecryptable_job.token()));
    }
    switch_changes_job.start(switches->follow(*work_probe, switch_changes_job.token()));
    peer_writes_job.start(peer_writes->run(peer_writes_job.token()));
    front->start();
    if (const auto errors = open_meshes(); !errors.empty()) {
        return fail(Errc::invalid_argument, errors.front());
    }
    Nanoseconds probe_interval = broker::WorkProbe::kLongestInterval;
    if (const Nanoseconds interval = settings.enqueue.poll_interval; interval.count() > 0) {
        relay_job.start(relay->run(*work_probe, relay_job.token()));
        probe_interval = std::min(probe_interval, broker::Relay::kUnusedSpacing * interval);
    }
    work_probe_job.start(work_probe->run(probe_interval, work_probe_job.token()));
    scheduler_job.start(scheduler->run(scheduler_job.token()));
    return {};
}

BrokerApp::BrokerApp(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

BrokerApp::~BrokerApp() {
    stop(std::chrono::milliseconds{0});
}

Result<std::unique_ptr<BrokerApp>> BrokerApp::start(const settings::Loaded& loaded,
                                                    ReloadRequests& reloads,
                                                    const std::stop_token& stop, Timing timing) {
    std::unique_ptr<BrokerApp> app(
        new BrokerApp(std::make_unique<Parts>(loaded, reloads, std::move(timing))));
    auto& parts = *app->parts_;
    for (const auto step :
         {&Parts::validate_plugins, &Parts::prepare_security, &Parts::open_database,
          &Parts::load_plugins, &Parts::plan_maintenance, &Parts::open_network}) {
        auto done = (parts.*step)(stop);
        if (stop.stop_requested()) {
            return fail(Errc::shutting_down, "stopped before it was ready");
        }
        if (!done) {
            app->stop(kLastCalls); // it may have told the other brokers that it is running
            return fail(std::move(done).error());
        }
    }
    return app;
}

std::uint16_t BrokerApp::port() const noexcept {
    return parts_->front->port();
}

http::Handler& BrokerApp::handler() const noexcept {
    return *parts_->routes;
}

std::uint64_t BrokerApp::wait_until_idle() const {
    return parts_->executor->wait_until_idle();
}

Result<std::string> BrokerApp::reload(const Configuration& loaded) {
    return parts_->reload(loaded);
}

void BrokerApp::stop(std::chrono::milliseconds grace) {
    if (!parts_) {
        return;
    }
    auto& parts = *parts_;
    parts.reloads.close();
    parts.stopping.request_stop();
    if (parts.pop) {
        parts.pop->close(); // parked pops look once more; their answers are among those in flight
    }
    parts.work_probe_job.stop();
    parts.cursor_job.stop();
    parts.pending_limits_job.stop();
    parts.event_job.stop();
    parts.checks_job.stop();
    parts.undecryptable_job.stop();
    parts.switch_changes_job.stop();
    parts.cluster_shares_job.stop();
    parts.cluster_routes_job.stop();
    parts.peer_writes_job.stop();
    parts.relay_job.stop(std::min(grace, kLastCalls)); // its last batch is announced to the peers
    if (parts.peer_hints) {
        parts.peer_hints->stop();
        parts.missed_hints->stop();
    }
    if (parts.front) {
        parts.front->stop(grace);
    }
    if (parts.cluster_routes) { // its last counts include the requests that have just ended
        queen::start(parts.cluster_routes->leave()).wait_for(std::min(grace, kLastCalls));
    }
    if (parts.spool) {
        queen::start(parts.spool->stop()).wait_for(std::min(grace, kLastCalls));
    }
    if (parts.timer_driver) { // other brokers fire the timers that this one has claimed
        parts.timer_driver->replace(nullptr, {});
        parts.timer_driver->await_stopped(std::min(grace, kLastCalls));
    }
    if (parts.meshes) { // peers are told of what was answered, as far as they read
        parts.meshes->replace({});
    }
    parts.scheduler_job.stop(grace); // releases the leases of running tasks
    if (parts.plugin_services) {
        parts.plugin_services->stop(); // walks are told that they end while there are workers
    }
    parts.switches_job.stop();
    parts.cluster_counts_job.stop(std::min(grace, kLastCalls));
    parts.recorder_job.stop(std::min(grace, kLastCalls));
    if (parts.ticker) { // the tasks of BurstWorkers reach the executor through the ticker
        stop_and_wait(grace,
                      [&](auto over) { parts.ticker->at(parts.clock.now(), std::move(over)); });
    }
    if (parts.executor) {
        parts.executor->stop(grace);
    }
    if (parts.plugin_services) {
        parts.plugin_services->detach();
    }
    if (parts.metrics) {
        parts.metrics->stop();
    }
    // Nothing runs any more. Timers refer to the parking, requests to everything.
    parts.spool_thread.reset();
    parts.key_reader.reset(); // a request may be waiting for its download
    parts.front.reset();
    parts.ticker.reset();
    parts.routes.reset();
    if (parts.disk_keeper) {
        parts.disk_keeper->stop();
    }
    if (parts.postgres) {
        if (const auto stopped = parts.postgres->stop(EmbeddedPostgres::Shutdown::fast); !stopped) {
            Poco::Logger::get("queend").warning(stopped.error().message);
        }
    }
    parts_.reset();
}

} // namespace queen::app
