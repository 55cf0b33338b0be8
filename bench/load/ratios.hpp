// Compares the cost of an operation in an unfavourable case with its cost in the ordinary case.
#pragma once
#include "load/deployment.hpp"

#include <ostream>

namespace queen::bench {

struct CaseCost {
    std::string name;
    std::int64_t operations = 0;
    double seconds = 0;
    CpuTimes cpu;
};

struct Comparison {
    std::string operation;
    std::vector<CaseCost> cases; ///< the first is the reference
};

struct DedupOptions {
    std::int64_t window = 0;  ///< messages in the partition before each case
    std::int64_t batch = 0;   ///< messages per push
    std::int64_t pushes = 0;  ///< per case
    Nanoseconds time_limit{}; ///< per case
};

/// Pushes to one partition from one connection: with a warm deduplication cache, as resends, after
/// a restart, and through two brokers in turn.
/// @throws std::runtime_error if a new message is not queued or a resend is not a duplicate
Comparison compare_dedup(Deployment& deployment, const DedupOptions& options,
                         std::ostream& progress);

/// Creates 500 and 5,000 partitions, each with one push after a reset of the deployment.
Comparison compare_partition_creation(Deployment& deployment, std::ostream& progress);

} // namespace queen::bench
