#pragma once
#include "ports/store.hpp"

namespace queen {

/// An event that a consumer attaches to a message.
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

/// The lists are returned as response bodies. Callbacks run on a worker. @thread any
class TraceStore {
public:
    virtual ~TraceStore() = default;
    /// Returns the trace's id, or nullopt if the tenant has no such partition.
    virtual void add(std::string_view tenant, Trace trace,
                     Done<std::optional<std::string>> done) = 0;
    virtual void of_message(std::string_view tenant, Uuid partition_id, std::string transaction_id,
                            TracePage page, Done<std::string> done) = 0;
    virtual void by_name(std::string_view tenant, std::string name, TracePage page,
                         Done<std::string> done) = 0;
    virtual void names(std::string_view tenant, TracePage page, Done<std::string> done) = 0;
    /// Deletes one batch of old traces. Returns true if there may be more.
    virtual void prune(std::chrono::milliseconds max_age, std::int64_t max_rows,
                       Done<bool> done) = 0;
};

} // namespace queen
