#include "load/suite.hpp"

#include "load/sql_baseline.hpp"

namespace queen::bench {
namespace {

/// Rows that need the same operation share one measurement.
void add_baselines(Suite& suite, const std::string& conninfo) {
    std::map<SqlOperation, std::optional<double>> limits, pgmq;
    for (SuiteRow& row : suite.rows) {
        const Workload& workload = row.measurement.workload;
        if (row.mixed() || workload.kv_put || workload.ack_each || workload.ack_next ||
            workload.transact) {
            continue; // no baseline does the same work
        }
        const bool push = workload.producers > 0;
        const SqlOperation request{push, push ? workload.push_batch : workload.pop_batch};
        const SqlOperation segment{push, workload.scatter ? 1 : request.messages};
        if (!limits.contains(segment)) {
            limits[segment] = measure_sql_limit(conninfo, segment, workload.duration);
        }
        if (!pgmq.contains(request)) {
            pgmq[request] = measure_pgmq(conninfo, request, workload.duration);
        }
        row.sql_limit = limits[segment];
        row.pgmq = pgmq[request];
    }
}

} // namespace

double SuiteRow::score(double unit) const {
    const Sample& end = measurement.timeline.back();
    return mixed() ? static_cast<double>(end.delivered) / static_cast<double>(end.pushed)
                   : measurement.rate() / unit;
}

Suite run_suite(Deployment& deployment, const std::vector<Workload>& workloads,
                const RunOptions& options, bool baselines, std::ostream& progress) {
    progress << "measuring U\n";
    Suite suite{.unit = measure_unit(deployment.conninfo(), workloads.front().duration)};
    for (const Workload& workload : workloads) {
        suite.rows.push_back({measure(deployment, workload, options, progress)});
    }
    if (baselines) {
        progress << "measuring the SQL baselines\n";
        deployment.reset();
        add_baselines(suite, deployment.conninfo());
    }
    return suite;
}

} // namespace queen::bench
