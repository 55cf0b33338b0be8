#pragma once
#include "load/clients.hpp"
#include "load/deployment.hpp"
#include "load/workload.hpp"

#include <ostream>

namespace queen::bench {

/// The running totals at one moment of the timed phase.
struct Sample {
    double seconds = 0;
    std::int64_t pushed = 0, delivered = 0, requests = 0;
    std::optional<double> broker_rss_mib;
};

struct Measurement {
    Workload workload;
    /// The start, then samples at equal intervals; each tenth of the run ends with one.
    std::vector<Sample> timeline;
    Statistics statistics; ///< includes the requests that were in flight at the end
    CpuTimes cpu;
    std::optional<double> wal_bytes{};
    Verification verification;

    /// The headline count: delivered messages, or pushed ones if the workload has no consumers.
    double messages(const Sample& sample) const {
        return static_cast<double>(workload.consumers > 0 ? sample.delivered : sample.pushed);
    }
    double rate(const Sample& from, const Sample& to) const {
        return (messages(to) - messages(from)) / (to.seconds - from.seconds);
    }
    double rate() const { return rate(timeline.front(), timeline.back()); }
    /// Only a failed request can explain a redelivery.
    bool clean() const {
        return verification.clean() && (verification.redelivered == 0 || statistics.errors > 0);
    }
};

struct RunOptions {
    std::uint64_t seed = 0;
    Nanoseconds stall_timeout{};
};

/// Resets the deployment, runs one workload on it and verifies every message.
Measurement measure(Deployment& deployment, const Workload& workload, const RunOptions& options,
                    std::ostream& progress);

} // namespace queen::bench
