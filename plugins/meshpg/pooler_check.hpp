#pragma once
#include <string>

namespace queen::meshpg {

/// Whether `conninfo` leads to a pooler that shares server connections between clients. LISTEN
/// succeeds there, but notifications never arrive. Returns false if the database is unreachable.
/// Blocks while it connects.
bool is_transaction_pooler(const std::string& conninfo);

} // namespace queen::meshpg
