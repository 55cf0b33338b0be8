// Shows whom a strategy helps: the results for each consumer group and partition prefix.
#pragma once
#include "ab/experiment.hpp"

namespace queen::bench::ab {

struct PrefixRow {
    std::string group, prefix;
    /// Means over the rounds; missing for a side that delivered none of its messages.
    std::array<std::optional<Round::Part>, 2> sides{};
};
/// The largest share first. Empty unless there are several rows.
std::vector<PrefixRow> prefix_rows(const Case& test);

/// A header row, then the rows of prefix_rows(). Empty if there are none.
std::vector<std::vector<std::string>> prefix_table(const Experiment& experiment, const Case& test);

} // namespace queen::bench::ab
