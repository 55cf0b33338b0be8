#pragma once
#include "app/collect.hpp"
#include "base/json/json.hpp"

#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace queen::app {

/// Collects the metrics of a running broker by reading the components' counters on demand. It never
/// queries the database. The caller supplies those results, and a scrape waits at most 1 s for
/// them. A component is locked only while its numbers are copied.
///
/// Locks: none of its own.
class BrokerMetrics {
public:
    /// What is read; all of it outlives this.
    struct Parts {
        std::shared_ptr<metrics::Activity> activity;
        const broker::Parking& parking;
        const broker::Switches& switches;
        const broker::Spool& spool;
        const broker::Relay& relay;
        const broker::SegmentCache& segment_cache;
        const broker::AckRegistry* ack_registry; ///< null when switched off
        const broker::DedupCache* dedup;         ///< null when switched off
        const broker::Sources& sources;
        const broker::Meshes& meshes;
        const broker::PeerHints& peer_hints;
        std::function<broker::Reseeder::Stats()> reseeds;
        std::function<std::vector<pluginhost::PluginStatus>()> plugins;
        std::function<std::vector<broker::Scheduler::TaskStats>()> tasks;
        std::function<broker::Retention::Stats()> retention;
        std::function<void(metrics::Page&)> timers; ///< adds nothing when nobody fires them
        std::function<void(metrics::Page&)> permits;
        std::function<store::Executor::Statistics()> executor;
        const store::StatementCounters& statements;
        std::function<http::FrontStatistics()> front;
        std::function<void(metrics::Page&)> limits; ///< of the disk, responses and the log
        std::function<std::size_t()> differing_routes;
    };
    /// @param log takes the lines of the rate watch
    BrokerMetrics(Parts parts, Ticker& ticker, Workers& workers, const Clock& clock,
                  metrics::RateWatch::Log log);

    void start(); ///< the rate watch
    void stop();  ///< it does not run any more

    /// The exposition of GET /metrics/prometheus. @thread worker
    /// @param cluster null: the database did not tell in time
    std::string prometheus(const broker::ClusterMetrics* cluster) const;
    /// The value of GET /metrics. @thread worker
    void write_json(json::Writer& writer) const;

private:
    metrics::Sample sample() const;

    const Parts parts_;
    const Clock& clock_;
    const SteadyTime start_;
    const std::shared_ptr<metrics::RateWatch> watch_;
};

} // namespace queen::app
