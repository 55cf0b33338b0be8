// Constructs the parts behind the analytics and trace routes.
#include "app/broker_parts.hpp"
#include "broker/traces/traces.hpp"
#include "model/uuid7.hpp"
#include "store/analytics/pg_analytics_store.hpp"

namespace queen::app {

void BrokerApp::Parts::make_analytics() {
    const store::StatementRunner runner(*asker, store::Lane::admin, clock,
                                        settings.database.statement_timeout);
    analytics_store = store::make_analytics_store(runner);
    scheduler->add_batched("traces_prune", std::chrono::minutes{1}, [this] {
        return broker::prune_traces(*database, settings.traces.retention, settings.traces.max_rows);
    });
    scheduler->add_batched("analytics_prune", std::chrono::minutes{1}, [this] {
        return suspend<Result<bool>>([this](auto resume) {
            analytics_store->prune(settings.analytics.retention, settings.analytics.max_rows,
                                   resume);
        });
    });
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
