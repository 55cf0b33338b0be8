#pragma once
#include "ab/experiment.hpp"

#include <ostream>

namespace queen::bench::ab {

/// Runs every case and fills in its outcomes. A side that is too slow or fails drops out of that
/// case only. @throws std::runtime_error if a broker or its database cannot start
void run_experiment(Experiment& experiment, std::ostream& progress);

} // namespace queen::bench::ab
