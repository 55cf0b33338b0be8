#pragma once
#include "ports/trace_store.hpp"
#include "store/pg/statement_runner.hpp"

namespace queen::store {

std::unique_ptr<TraceStore> make_trace_store(StatementRunner runner);

} // namespace queen::store
