// The PostgreSQL settings that the broker overrides for its own statements.
//
// The broker enforces its own timeouts. It needs READ COMMITTED, and it needs warnings in order to
// notice a cancelled replication wait. JIT compilation costs more than it saves on short
// statements. synchronous_commit keeps the configured value, except that `off` becomes `on`.
#pragma once
#include <span>
#include <string>

namespace queen::store {

/// One statement that applies the settings to a direct connection.
const std::string& session_settings();

/// A session setting hides later configuration reloads, including one that asks for more
/// durability. These statements read the configured synchronous_commit again and pin it.
std::span<const std::string> durability_refresh();

/// Statements that apply the settings to one transaction. They must be its first statements.
std::span<const std::string> transaction_settings();

} // namespace queen::store
