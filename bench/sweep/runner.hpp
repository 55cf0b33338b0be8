#pragma once
#include "sweep/growth.hpp"
#include "sweep/plan.hpp"

namespace queen::bench::sweep {

/// When the planner's statistics were taken: with the data in place, or while the tables were
/// empty.
enum class Statistics : std::uint8_t { fresh, empty };

struct RunOptions {
    std::string queend;
    bool quick = false; ///< use the small sizes, and leave out the CPU time
    std::vector<Statistics> statistics;
};

/// Starts PostgreSQL and a broker, and measures every case at both sizes of every dimension.
/// @throws std::runtime_error if a request fails
Report run(const Plan& plan, const RunOptions& options, std::ostream& progress);

} // namespace queen::bench::sweep
