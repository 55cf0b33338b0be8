// Turns the rounds of an experiment into the rows and sentences that every report format shows.
#pragma once
#include "ab/experiment.hpp"
#include "base/estimate.hpp"

namespace queen::bench::ab {

struct Metric {
    std::string key; ///< in JSON and in file names
    std::string name;
    std::string unit;
    double (*of)(const Round&);
    bool higher_is_better = false;

    std::string title() const { return unit.empty() ? name : name + " (" + unit + ")"; }
};

/// One metric of one case.
struct Row {
    Metric metric;
    std::array<std::optional<Estimate>, 2> sides; ///< missing for a side that did not complete
    std::optional<Estimate> ratio;                ///< B / A
    std::optional<std::size_t> better;            ///< the side, if the difference is significant

    Difference difference() const { return {metric.name, metric.higher_is_better, ratio}; }
};
std::vector<Row> rows_of(const Case& test);
std::vector<std::string> metric_keys(const Case& test);

struct Verdict {
    std::optional<std::size_t> better;
    std::string text;
    bool undecided = false; ///< the interval includes both 1 and a large difference
};
Verdict verdict_of(const Experiment& experiment, const Case& test);
std::string overall_verdict(const Experiment& experiment);

/// Facts that a reader needs to interpret the rows of a case.
std::vector<std::string> notes_on(const Experiment& experiment, const Case& test);

/// How one side scales over a sweep, next to the hot-list's target.
struct Scaling {
    std::size_t side = 0;
    double ratio = 0;
    std::string text;
};
std::vector<Scaling> scaling_of(const Experiment& experiment, const Series& series);

/// A header row, then one row for each metric.
std::vector<std::vector<std::string>> table_of(const Experiment& experiment, const Case& test);

/// The version and the effective options of a side's plugin and broker, as labels and values.
std::vector<std::array<std::string, 2>> setup_of(const Side& side);

std::string title_of(const Series& series, const Case& test);
std::string to_string(Status status);

} // namespace queen::bench::ab
