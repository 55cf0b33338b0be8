// Reads a queue's limits, and changes the limits, weights and holds of single keys.
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/shared_reads.hpp"

#include <optional>
#include <string>

namespace queen::broker {

struct LimitChange {
    std::string_view action;        ///< one of those of change_limits_v1
    std::optional<std::string> key; ///< a prefix ends with `*`; only `unthrottle` needs none
    std::string values = "{}";      ///< for `set` and `set_weight`, as JSON
};

/// @errors not_found: the queue, or the entry to remove; invalid_argument
Task<Result<void>> change_limits(Engine& engine, std::string_view tenant, std::string_view queue,
                                 const LimitChange& change);

struct LimitsReport {
    std::string json;
    bool keyed = false;
};

/// @param keys how many of the held keys are listed
/// @param scanned how many keys are read; nullopt: all
/// @errors not_found: the queue
Task<Result<LimitsReport>> read_limits(Engine& engine, std::string_view tenant,
                                       std::string_view queue, std::string_view group,
                                       std::int32_t keys, std::optional<std::int32_t> scanned);

/// The busiest and the longest-waiting keys.
Task<Report> read_top_keys(Engine& engine, std::string_view tenant, std::string_view queue);

} // namespace queen::broker
