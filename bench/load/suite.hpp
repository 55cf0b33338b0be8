#pragma once
#include "load/measurement.hpp"

namespace queen::bench {

struct SuiteRow {
    Measurement measurement;
    std::optional<double> sql_limit, pgmq; ///< messages per second

    /// Whether the score is delivered/pushed rather than a multiple of U.
    bool mixed() const {
        return measurement.workload.producers > 0 && measurement.workload.consumers > 0;
    }
    double score(double unit) const;
    bool meets_target(double unit) const {
        return measurement.clean() && score(unit) >= measurement.workload.target;
    }
};

struct Suite {
    double unit = 0; ///< U, in rows per second
    std::vector<SuiteRow> rows;
};

/// Measures U and the workloads on the same server.
/// @param baselines also measure the SQL limit and pgmq
Suite run_suite(Deployment& deployment, const std::vector<Workload>& workloads,
                const RunOptions& options, bool baselines, std::ostream& progress);

} // namespace queen::bench
