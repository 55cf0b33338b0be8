// Prints the results of an experiment.
#pragma once
#include "base/json/json.hpp"

#include <iosfwd>

namespace queen::ctl {

/// @param route an element of `routes` in GET /api/v1/system/candidates
void print_experiment(std::ostream& out, json::Value route);

} // namespace queen::ctl
