// The PostgreSQL settings that the broker overrides for its own statements.
//
// The broker enforces its own timeouts. The server's statement_timeout is a little longer, and ends
// a statement whose cancel request a proxy has dropped. The broker needs READ COMMITTED, and it
// needs warnings in order to notice a cancelled replication wait. JIT compilation costs more than
// it saves on short statements. synchronous_commit keeps the configured value, except that `off`
// becomes `on`.
#pragma once
#include <chrono>
#include <string>

namespace queen::store {

/// One statement that applies the settings to a direct connection.
/// @param timeout of the server; 0 for none
std::string session_settings(std::chrono::milliseconds timeout);
/// One statement that changes that timeout.
std::string session_timeout(std::chrono::milliseconds timeout);

/// A session setting hides later configuration reloads, including one that asks for more
/// durability. This statement reads the configured synchronous_commit again and pins it.
std::string durability_refresh();

/// One statement that applies the settings to a transaction. It fails with kWrongIsolation unless
/// that is READ COMMITTED.
std::string transaction_settings(std::chrono::milliseconds timeout);
inline constexpr const char* kWrongIsolation = "25001";

/// The first statement of a transaction, if the server has another default. Unlike SET LOCAL and
/// SET TRANSACTION, it raises no warning in an implicit transaction. Supavisor can reject it.
inline constexpr const char* kSetReadCommitted = "set transaction_isolation = 'read committed'";

} // namespace queen::store
