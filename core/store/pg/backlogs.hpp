// store/pg/backlogs.hpp - variants of the claim and reseed statements that also read backlogs. They
// are separate so that sources that do not ask for backlogs do not pay for them.
#pragma once
#include "store/pool/statements.hpp"

#include <queen/plugin/candidates.hpp>

#include <vector>

namespace queen::store {

/// kPopList with one more parameter: for each pop, whether it wants backlogs.
const Statement& claim_with_backlogs();
/// kReseedPage or kReseedWindowPage.
const Statement& reseed_with_backlogs(bool windowed);

/// Reads the two columns that those statements append, starting at `column`. The result is empty if
/// they are null. Timestamps are converted with the broker's wall clock, which keeps their order
/// exact; an age computed by the database would vary with the latency of the statement.
std::vector<plugin::Backlog> read_backlogs(Row& row, int column);

} // namespace queen::store
