#pragma once
#include "ab/experiment.hpp"
#include "reports/page.hpp"

namespace queen::bench::ab {

using reports::Chart;

/// Draws one bar chart for a single case, or one line chart per metric for a sweep.
std::vector<Chart> charts_of(const Experiment& experiment, const Series& series);

} // namespace queen::bench::ab
