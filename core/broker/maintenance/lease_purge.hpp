#pragma once
#include "broker/maintenance/scheduler.hpp"

namespace queen::broker {

/// Returns a step that deletes the index entries of leases that have ended. Every claim adds an
/// entry, so this task does not depend on the retention interval. The step keeps its position, so
/// an interrupted run does not start over.
BatchStep lease_purge_step(store::Database& database);

} // namespace queen::broker
