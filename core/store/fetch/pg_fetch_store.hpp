#pragma once
#include "ports/fetch_store.hpp"
#include "store/pg/statement_runner.hpp"

namespace queen::store {

std::unique_ptr<FetchStore> make_fetch_store(StatementRunner runner);

} // namespace queen::store
