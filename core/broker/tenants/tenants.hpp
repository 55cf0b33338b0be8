#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"

#include <cstdint>
#include <string_view>

namespace queen::broker {

/// Deletes a tenant's queues and then its other data, in many short transactions. After an error,
/// calling it again deletes the rest.
/// @return the number of queues
Task<Result<std::int64_t>> delete_tenant(Engine& engine, std::string_view tenant);

} // namespace queen::broker
