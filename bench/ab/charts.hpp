#pragma once
#include "ab/experiment.hpp"

namespace queen::bench::ab {

struct Chart {
    std::string file_name;
    std::string svg; ///< valid both as a file and inside HTML
};

/// Draws one bar chart for a single case, or one line chart per metric for a sweep.
std::vector<Chart> charts_of(const Experiment& experiment, const Series& series);

/// Makes any string safe as XML or HTML text, or as an attribute value in double quotes.
std::string escape_markup(std::string_view text);

} // namespace queen::bench::ab
