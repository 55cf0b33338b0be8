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
    Uuid message_id{};
    store::Text producer{};
    QUEEN_SQL_ROW(step_request, partition_id, offset, lease, kind, name, parent, value, encrypted,
                  bytes, duration_ms, attempts, renews, wait_ms, waits, message_id, producer)
};

inline StepArgument step_argument(const StepRequest& request) {
    return {request.partition_id,
            request.offset,
            request.lease,
            request.kind,
            request.name,
            request.parent,
            request.value,
            false,
            static_cast<std::int32_t>(request.value.size()),
            request.duration,
            request.attempts,
            request.renews,
            request.wait,
            request.waits};
}

} // namespace queen::broker
