// The results of the sweep, the rule that validates them, and their reports.
#pragma once
#include "base/json/json.hpp"

#include <iosfwd>

namespace queen::bench::sweep {

/// The cost of one request.
struct Cost {
    std::int64_t buffers = 0; ///< pages that its statements read from shared buffers or disk
    double cpu_ms = 0;        ///< of the broker and PostgreSQL; 0 if not measured
    std::int64_t plans = 0;   ///< how often a statement was planned, also inside functions
    std::int64_t rows = 0;    ///< rows and index entries that scans have read
    std::string most_planned{}, most_read{}; ///< a statement, and a table or an index
};

/// One case at both sizes of one dimension.
struct Growth {
    std::string name, dimension;
    bool linear = false; ///< otherwise the cost should be flat
    Cost small, large;
    std::int64_t idle_seconds = 0; ///< of a case that sends no request

    /// The share of a core that an idle case used at the larger size.
    double idle_percent() const { return large.cpu_ms / 10 / static_cast<double>(idle_seconds); }

    bool too_fast() const;
};

struct Report {
    std::vector<Growth> rows;

    bool passed() const;
};

/// Prints a table of ratios, and then the costs of each case that grew too fast.
void print(std::ostream& out, const Report& report);
void write(json::Writer& out, const Report& report);

} // namespace queen::bench::sweep
