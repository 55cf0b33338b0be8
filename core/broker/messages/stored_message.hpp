#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/pop/delivery.hpp"

namespace queen::broker {

/// Passes one message to `visit` as a pop would, without claiming it. Its `attempt` is 0. The
/// caller must know that the partition is its tenant's.
/// @errors not_found; corrupt; undecryptable
Task<Result<void>> visit_message(Engine& engine, Uuid partition_id, Offset offset,
                                 std::function<void(const DeliveredMessage&)> visit);

} // namespace queen::broker
