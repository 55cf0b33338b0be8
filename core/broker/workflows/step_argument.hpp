#pragma once
#include "broker/workflows/steps.hpp"
#include "store/arguments.hpp"

namespace queen::broker {

/// A StepRequest as the SQL functions take it. It refers to that request.
struct StepArgument {
    Uuid partition_id;
    Offset offset;
    store::Text lease, kind, name;
    std::optional<std::string> parent;
    store::Bytea value;
    bool encrypted;
    std::int32_t bytes;
    std::optional<std::chrono::milliseconds> duration_ms;
    std::optional<std::int32_t> attempts;
    bool renews;
    std::optional<std::chrono::milliseconds> wait_ms;
    std::vector<StepWait> waits;
    Uuid message_id;
    store::Text producer;
    std::int32_t priority;
    std::optional<std::string> types;
    bool requires_all;
    QUEEN_SQL_ROW(step_request_v2, partition_id, offset, lease, kind, name, parent, value,
                  encrypted, bytes, duration_ms, attempts, renews, wait_ms, waits, message_id,
                  producer, priority, types, requires_all)
};

inline StepArgument step_argument(const StepRequest& request) {
    const std::size_t bytes = request.value.size() + (request.types ? request.types->size() : 0);
    return {.partition_id = request.partition_id,
            .offset = request.offset,
            .lease = request.lease,
            .kind = request.kind,
            .name = request.name,
            .parent = request.parent,
            .value = request.value,
            .encrypted = false,
            .bytes = static_cast<std::int32_t>(bytes),
            .duration_ms = request.duration,
            .attempts = request.attempts,
            .renews = request.renews,
            .wait_ms = request.wait,
            .waits = request.waits,
            .message_id = {},
            .producer = {},
            .priority = request.priority,
            .types = request.types,
            .requires_all = request.requires_all};
}

} // namespace queen::broker
