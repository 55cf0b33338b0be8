// What the sweep counts in PostgreSQL, and the statistics that it gives the planner.
#pragma once
#include "harness/sql_session.hpp"
#include "sweep/growth.hpp"

namespace queen::bench::sweep {

/// Makes the counters of a new database exact after every request.
void prepare_counters(test::SqlSession& sql);
void reset_counters(test::SqlSession& sql);
/// What the other sessions have done since the reset, without the CPU time.
Cost read_counters(test::SqlSession& sql);

/// Gives every table the statistics that it has if it was last analyzed while empty.
void analyze_as_empty(test::SqlSession& sql);

} // namespace queen::bench::sweep
