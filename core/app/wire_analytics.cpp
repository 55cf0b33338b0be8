// Constructs the parts behind the analytics and trace routes.
#include "app/broker_parts.hpp"
#include "broker/maintenance/batched_task.hpp"
#include "broker/traces/traces.hpp"
#include "model/uuid7.hpp"
#include "store/analytics/pg_analytics_store.hpp"

namespace queen::app {
namespace {

template <class PrunedStore, class Limits>
broker::MaintenanceTask prune_task(std::string name, PrunedStore& store, const Limits& limits) {
    const broker::BatchStep step = [&store, limits](Done<bool> done) {
        store.prune(limits.retention, limits.max_rows, std::move(done));
    };
    return {std::move(name), std::chrono::minutes{1}, std::bind_front(broker::run_batches, step)};
}

} // namespace

void BrokerApp::Parts::make_analytics() {
    const store::StatementRunner runner(*asker, store::Lane::admin, clock,
                                        settings.database.statement_timeout);
    analytics_store = store::make_analytics_store(runner);
    const broker::BatchStep prune_traces = [this](Done<bool> done) {
        spawn(broker::prune_traces(*database, settings.traces.retention, settings.traces.max_rows),
              std::move(done));
    };
    scheduler->add({"traces_prune", std::chrono::minutes{1},
                    std::bind_front(broker::run_batches, prune_traces)});
    scheduler->add(prune_task("analytics_prune", *analytics_store, settings.analytics));
    if (!settings.analytics.enabled) {
        return;
    }
    const auto read = [this] {
        const auto pool = executor->statistics();
        const auto parked = parking->parked_by_gate();
        broker::BrokerReading reading{.at = SystemClock::wall(),
                                      .process = metrics::read_process(),
                                      .pool_size = pool.sessions,
                                      .pool_active = pool.in_use,
                                      .loop_lag = front->statistics().lag,
                                      .parked = {parked.begin(), parked.end()}};
        for (const auto& lane : pool.lanes) {
            reading.statements += lane.done;
            reading.db_errors += lane.failed + lane.expired + lane.refused;
        }
        return reading;
    };
    recorder = std::make_unique<broker::AnalyticsRecorder>(
        *analytics_store, activity->traffic, *ticker, *executor, clock,
        broker::AnalyticsRecorder::Options{.broker = settings.server_id,
                                           .process = Uuid7().next(),
                                           .interval = settings.analytics.interval,
                                           .read = read});
}

} // namespace queen::app
