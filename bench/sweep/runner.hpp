#pragma once
#include "sweep/growth.hpp"
#include "sweep/plan.hpp"

namespace queen::bench::sweep {

struct RunOptions {
    std::string queend;
    bool quick = false; ///< use the small sizes, and count only buffers
};

/// Starts PostgreSQL and a broker, and measures every case at both sizes of every dimension.
/// @throws std::runtime_error if a request fails
Report run(const Plan& plan, const RunOptions& options, std::ostream& progress);

} // namespace queen::bench::sweep
