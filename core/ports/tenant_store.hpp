#pragma once
#include "ports/store.hpp"

namespace queen {

/// Callbacks run on a worker. @thread any
class TenantStore {
public:
    virtual ~TenantStore() = default;
    virtual void queues(std::string_view tenant, Done<std::vector<std::string>> done) = 0;
    /// Deletes one batch of the data that belongs to no queue. Start with an empty cursor, and
    /// repeat with the returned one until it is nullopt.
    virtual void purge(std::string_view tenant, std::string cursor,
                       Done<std::optional<std::string>> done) = 0;
};

} // namespace queen
