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

struct Purged {
    std::int64_t messages = 0;
    std::int64_t workflows = 0; ///< those that had begun, and have ended with their messages
};

/// Deletes the stored messages of a queue, leased or not. It takes as many transactions as it
/// needs, so an error may leave some messages.
/// @param key the only partition to purge; the children of its workflows are cancelled
/// @errors not_found
Task<Result<Purged>> purge_queue(Engine& engine, std::string_view tenant, std::string_view queue,
                                 std::optional<std::string> key);

} // namespace queen::broker
