#pragma once
#include "broker/admin/admin.hpp"
#include "ports/tenant_store.hpp"

namespace queen::broker {

/// Deletes a tenant's queues and then its other data, in many short transactions. Returns the
/// number of queues. After an error, calling it again deletes the rest.
/// @thread worker
void delete_tenant(TenantStore& store, Admin& admin, std::string tenant, Done<std::size_t> done);

} // namespace queen::broker
