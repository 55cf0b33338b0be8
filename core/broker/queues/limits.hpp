// Reads a queue's limits, and changes them for single keys.
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/shared_reads.hpp"

#include <optional>
#include <string>

namespace queen::broker {

struct LimitChange {
    std::string_view action;        ///< set, delete or unthrottle
    std::optional<std::string> key; ///< a prefix ends with `*`; only `unthrottle` needs none
    std::string values = "{}";      ///< for `set`: running, rate and burst, as JSON
};

/// @errors not_found: the queue, or the override to delete; invalid_argument
Task<Result<void>> change_limits(Engine& engine, std::string_view tenant, std::string_view queue,
                                 const LimitChange& change);

/// @param keys how many of the held keys are listed
Task<Report> read_limits(Engine& engine, std::string_view tenant, std::string_view queue,
                         std::string_view group, std::int32_t keys);

} // namespace queen::broker
