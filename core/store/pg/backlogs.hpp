// store/pg/backlogs.hpp - reads partition backlogs for the sources that ask for them.
#pragma once
#include "store/pool/statements.hpp"

#include <queen/plugin/candidates.hpp>

#include <vector>

namespace queen::store {

/// kPopList with one more parameter: for each pop, whether it wants backlogs. It is a separate
/// statement so that the other sources do not pay for them.
const Statement& claim_with_backlogs();

/// Reads the two columns of log_backlogs_v1, starting at `column`. The result is empty if
/// they are null. Timestamps are converted with the broker's wall clock, which keeps their order
/// exact; an age computed by the database would vary with the latency of the statement.
std::vector<plugin::Backlog> read_backlogs(Row& row, int column);

} // namespace queen::store
