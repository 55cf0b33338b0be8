// Constructs the statistics and schedules the maintenance tasks.
#include "app/broker_parts.hpp"
#include "broker/jobs/jobs.hpp"
#include "broker/kv/kv.hpp"
#include "broker/maintenance/lease_purge.hpp"
#include "broker/maintenance/scheduler.hpp"
#include "broker/peers/readiness.hpp"
#include "broker/push/append.hpp"
#include "broker/retention/retention.hpp"
#include "broker/statistics/cluster_metrics.hpp"
#include "broker/statistics/statistics.hpp"
#include "broker/work_probe.hpp"
#include "store/pool/executor.hpp"
#include "store/pool/pooled_database.hpp"

#include <Poco/Logger.h>

namespace queen::app {
namespace {

/// The period of a task that runs once in the life of a database.
constexpr std::chrono::milliseconds kNeverAgain = std::chrono::days{36'500};

} // namespace

void BrokerApp::Parts::open_system() {
    readiness = std::make_unique<broker::Readiness>(*database, *ticker, clock);
    statistics = std::make_unique<broker::Statistics>(
        *database, *executor, clock,
        [](const std::string& line) { Poco::Logger::get("queend").warning(line); });
    cluster_metrics =
        std::make_unique<broker::ClusterMetricsCache>(*database, *ticker, *executor, clock);
}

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
    work_probe = std::make_unique<broker::WorkProbe>(*database, *ticker, *executor, clock);
    scheduler = std::make_unique<broker::Scheduler>(
        *database, *ticker, *executor, clock,
        broker::Scheduler::Options{
            .holder = settings.server_id,
            .warn = [](const std::string& line) { Poco::Logger::get("queend").warning(line); },
            .probe = work_probe.get()});
    scheduler->add("retention", options.retention_interval,
                   [this](const auto& lease) { return retention->run(lease); });
    scheduler->add_batched("forget_expired", options.retention_interval,
                           [this] { return broker::forget_expired(*database); });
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

} // namespace queen::app
