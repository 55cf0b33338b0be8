#pragma once
#include "broker/maintenance/scheduler.hpp"
#include "ports/retention_store.hpp"

namespace queen::broker {

/// Deletes the index entries of leases that have ended. Every claim adds one, so this task does not
/// depend on the retention interval. Both references must outlive the task.
/// @param wait the longest wait for a connection
MaintenanceTask lease_purge_task(RetentionStore& store, const Clock& clock,
                                 std::chrono::milliseconds wait);

} // namespace queen::broker
