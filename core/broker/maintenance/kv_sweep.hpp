#pragma once
#include "broker/maintenance/scheduler.hpp"
#include "ports/kv_store.hpp"

namespace queen::broker {

/// The task that deletes expired keys and then recounts the rest. It only reclaims space, because
/// every operation already ignores expired keys.
MaintenanceTask kv_sweep_task(KvStore& store);

} // namespace queen::broker
