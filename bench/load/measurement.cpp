#include "load/measurement.hpp"

#include "cli/text_table.hpp"
#include "harness/sql_session.hpp"
#include "load/traffic.hpp"

#include <cmath>

namespace queen::bench {
namespace {

void run_timed_phase(const Deployment& deployment, Traffic& traffic, Measurement& result,
                     std::ostream& progress) {
    const Workload& workload = result.workload;
    const Statistics& statistics = traffic.statistics();
    const auto samples_per_tenth =
        std::max<std::int64_t>(1, workload.duration / std::chrono::seconds(50));
    const std::int64_t samples = 10 * samples_per_tenth;
    const auto backlog_consumed = [&] { return workload.producers == 0 && traffic.consumed(); };
    std::optional<test::SqlSession> snapshot;
    if (workload.hold_snapshot) {
        snapshot.emplace(deployment.conninfo());
    }

    result.timeline.push_back({.broker_rss_mib = deployment.broker_rss_mib()});
    const auto wal = deployment.wal_bytes();
    const CpuTimes cpu = deployment.cpu();
    const SteadyTime start = now();
    traffic.start();
    for (std::int64_t i = 1; i <= samples && !backlog_consumed(); ++i) {
        traffic.run_until(start + workload.duration * i / samples, backlog_consumed);
        const Sample sample{to_seconds(now() - start), statistics.pushed, statistics.delivered,
                            statistics.requests, deployment.broker_rss_mib()};
        progress << "  " << 100 * i / samples
                 << "%: " << std::llround(result.rate(result.timeline.back(), sample)) << " msg/s, "
                 << statistics.errors << " errors\n";
        result.timeline.push_back(sample);
        if (snapshot && i == samples_per_tenth) {
            snapshot->script("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1");
        }
    }
    traffic.request_stop();
    result.cpu = deployment.cpu() - cpu;
    if (wal) {
        result.wal_bytes = deployment.wal_bytes().value_or(*wal) - *wal;
    }
    traffic.stop();
    result.statistics = statistics;
}

} // namespace

Measurement measure(Deployment& deployment, const Workload& workload, const RunOptions& options,
                    std::ostream& progress) {
    const std::string name = ctl::printable(workload.name);
    progress << name << ": preparing\n";
    deployment.reset();
    Traffic traffic(workload, {deployment.endpoint()}, options.seed, options.stall_timeout);
    traffic.prepare();

    progress << name << ": running\n";
    Measurement result{.workload = workload};
    run_timed_phase(deployment, traffic, result, progress);

    progress << name << ": verifying\n";
    result.verification = traffic.verify();
    if (!deployment.owns_database() && result.clean()) {
        traffic.delete_queues();
    }
    return result;
}

} // namespace queen::bench
