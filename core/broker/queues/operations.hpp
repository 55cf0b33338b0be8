// Pausing, resuming and purging a queue.
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace queen::broker {

/// While a queue is paused, pops on every broker find it empty.
/// @errors not_found
Task<Result<void>> set_queue_paused(Engine& engine, std::string_view tenant, std::string_view queue,
                                    bool paused);

/// Deletes the stored messages of a queue, leased or not. It takes as many transactions as it
/// needs, so an error may leave some messages.
/// @param key the only partition to purge
/// @return the number of deleted messages
/// @errors not_found
Task<Result<std::int64_t>> purge_queue(Engine& engine, std::string_view tenant,
                                       std::string_view queue, std::optional<std::string> key);

} // namespace queen::broker
