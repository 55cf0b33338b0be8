// app/collect.hpp - from the counters of each component to the page. One function a component, so
// that a new one costs its families (metrics/families.hpp) and a function here.
#pragma once
#include "base/permits.hpp"
#include "broker/ack/ack_registry.hpp"
#include "broker/candidates/counted_source.hpp"
#include "broker/candidates/reseed.hpp"
#include "broker/enqueue/relay.hpp"
#include "broker/long_polling/parking.hpp"
#include "broker/maintenance/scheduler.hpp"
#include "broker/meshes.hpp"
#include "broker/peers/peer_hints.hpp"
#include "broker/peers/switches.hpp"
#include "broker/produce/push.hpp"
#include "broker/push/dedup_cache.hpp"
#include "broker/retention/retention.hpp"
#include "broker/segment_cache.hpp"
#include "broker/statistics/cluster_metrics.hpp"
#include "broker/timers/firing_metrics.hpp"
#include "http/server/front.hpp"
#include "metrics/activity.hpp"
#include "metrics/page.hpp"
#include "metrics/process.hpp"
#include "metrics/rates.hpp"
#include "pluginhost/plugin_host.hpp"
#include "store/pool/disk_guard.hpp"
#include "store/pool/executor.hpp"
#include "store/pool/statement_counters.hpp"

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace queen::app {

void collect_process(metrics::Page& page, Nanoseconds uptime,
                     const metrics::ProcessFigures& process);
void collect_activity(metrics::Page& page, metrics::Activity& activity);
/// @param rates and the parked pops of the end of the last minute
void collect_rates(metrics::Page& page, const metrics::RateWatch& watch);
/// Cluster-wide counters and figures, as the database has them.
void collect_cluster(metrics::Page& page, const broker::ClusterMetrics& figures);
/// What of this broker's counters is added to those of all brokers: names as the database has them.
std::vector<std::pair<std::string, std::uint64_t>>
cluster_counts(const metrics::Activity& activity, const store::StatementCounters& statements);
void collect_spool(metrics::Page& page, const broker::SpoolStatus& status);
void collect_relay(metrics::Page& page, const broker::Relay::Stats& relay);
void collect_switches(metrics::Page& page, const broker::SwitchStates& switches);
void collect_parking(metrics::Page& page, const broker::Parking& parking);
void collect_segment_cache(metrics::Page& page, const broker::SegmentCache::Stats& cache);
void collect_ack_registry(metrics::Page& page, const broker::AckRegistry::Stats& registry);
void collect_permits(metrics::Page& page, std::string_view statement,
                     const Permits::Stats& permits);
void collect_dedup(metrics::Page& page, const broker::DedupCache::Stats& dedup);
/// Asks each source for its own figures: a call into a plugin, measured as all are.
void collect_sources(metrics::Page& page, const broker::Sources::Table& sources);
/// What was told to other brokers and heard of them. Asks each mesh for its own figures, as above.
void collect_meshes(metrics::Page& page, const broker::Meshes& meshes,
                    const broker::PeerHints::Stats& stats, std::size_t waiting);
void collect_reseeds(metrics::Page& page, const broker::Reseeder::Stats& reseeds);
void collect_plugins(metrics::Page& page, const std::vector<pluginhost::PluginStatus>& plugins);
void collect_tasks(metrics::Page& page, const std::vector<broker::Scheduler::TaskStats>& tasks);
void collect_retention(metrics::Page& page, const broker::Retention::Stats& retention);
/// Asks the driver for its own figures, as above.
void collect_timers(metrics::Page& page, const broker::FiringMetrics& firing,
                    plugin::TimerDriver& driver);
void collect_executor(metrics::Page& page, const store::Executor::Statistics& executor);
void collect_statements(metrics::Page& page, const store::StatementCounters& statements);
void collect_front(metrics::Page& page, const http::FrontStatistics& front);
void collect_limits(metrics::Page& page, const store::DiskGuard::Status& disk,
                    std::int64_t response_bytes, std::uint64_t dropped_log_lines);

void collect_cluster_routes(metrics::Page& page, std::size_t differing);

} // namespace queen::app
