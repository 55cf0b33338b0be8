// Events that consumers attach to messages.
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/shared_reads.hpp"

#include <chrono>
#include <string>
#include <vector>

namespace queen::broker {

struct Trace {
    Uuid partition_id;
    std::string transaction_id, group, event_type;
    std::vector<std::string> names; ///< distinct
    std::string data;               ///< JSON, as the client sent it
    std::string broker;
};

struct TracePage {
    std::int32_t limit = 0;
    std::int32_t offset = 0;
};

/// @return the trace's id; nullopt if the tenant has no such partition
Task<Report> add_trace(Engine& engine, std::string_view tenant, const Trace& trace);

Task<Report> traces_of_message(Engine& engine, std::string_view tenant, Uuid partition_id,
                               std::string_view transaction_id, TracePage page);
Task<Report> traces_by_name(Engine& engine, std::string_view tenant, std::string_view name,
                            TracePage page);
Task<Report> trace_names(Engine& engine, std::string_view tenant, TracePage page);

/// Deletes one batch of old traces. @return whether there may be more
Task<Result<bool>> prune_traces(store::Database& database, std::chrono::milliseconds max_age,
                                std::int64_t max_rows);

} // namespace queen::broker
