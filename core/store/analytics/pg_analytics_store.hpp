#pragma once
#include "ports/analytics_store.hpp"
#include "store/pg/statement_runner.hpp"

namespace queen::store {

std::unique_ptr<AnalyticsStore> make_analytics_store(StatementRunner runner);

} // namespace queen::store
