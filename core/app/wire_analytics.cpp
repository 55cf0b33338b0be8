// Constructs the parts behind the analytics and trace routes.
#include "app/broker_parts.hpp"
#include "app/collect.hpp"
#include "broker/analytics/recorder.hpp"
#include "broker/analytics/reports.hpp"
#include "broker/long_polling/parking.hpp"
#include "broker/maintenance/scheduler.hpp"
#include "broker/statistics/cluster_counts.hpp"
#include "broker/traces/traces.hpp"
#include "http/server/front.hpp"
#include "metrics/activity.hpp"
#include "model/uuid7.hpp"
#include "store/pool/executor.hpp"
#include "store/pool/pooled_database.hpp"

namespace queen::app {

void BrokerApp::Parts::make_analytics() {
    scheduler->add_batched("traces_prune", std::chrono::minutes{1}, [this] {
        return broker::prune_traces(*database, settings.traces.retention, settings.traces.max_rows);
    });
    scheduler->add_batched("analytics_prune", std::chrono::minutes{1}, [this] {
        return broker::prune_analytics(*database, settings.analytics.retention,
                                       settings.analytics.max_rows);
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
        *database, activity->traffic, *ticker, *executor, clock,
        broker::AnalyticsRecorder::Options{.broker = settings.server_id,
                                           .process = Uuid7().next(),
                                           .interval = settings.analytics.interval,
                                           .read = read});
}

void BrokerApp::Parts::start_recording() {
    const broker::ClusterCountOptions counts{
        .process = Uuid7().next(), .interval = settings.system.metrics_flush, .read = [this] {
            return cluster_counts(*activity, database->statements());
        }};
    cluster_counts_job.start(broker::store_cluster_counts(*database, *ticker, *executor, clock,
                                                          counts, cluster_counts_job.token()));
    if (recorder) {
        recorder_job.start(recorder->run(recorder_job.token()));
    }
}

} // namespace queen::app
