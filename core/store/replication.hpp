#pragma once
#include "store/database.hpp"

namespace queen::store {

/// Waits until the synchronous standby has everything that is committed now. Call it before
/// reporting what a statement that was rolled back has seen, because that may confirm to a client
/// that its earlier attempt committed.
Task<Result<void>> await_replication(Database& database, Lane lane, std::string_view owner);

} // namespace queen::store
