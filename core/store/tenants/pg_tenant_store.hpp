#pragma once
#include "ports/tenant_store.hpp"
#include "store/pg/statement_runner.hpp"

namespace queen::store {

std::unique_ptr<TenantStore> make_tenant_store(StatementRunner runner);

} // namespace queen::store
