#pragma once
#include "base/result.hpp"

#include <cstdint>
#include <map>
#include <string>

namespace queen::app {

/// The bytes of shared buffers for a machine with `memory` bytes.
std::uint64_t shared_buffers(std::uint64_t memory);

/// The bytes of shared buffers in the text of a queen.conf, or 0 if it has no value in megabytes.
std::int64_t shared_buffers_in(const std::string& configuration);

/// The text of queen.conf: settings for a broker's load (small transactions, tables that churn).
/// @param memory bytes, see usable_memory()
/// @param extra by PostgreSQL's names; they win over ours
std::string postgres_configuration(int max_connections, bool durable, std::uint64_t memory,
                                   const std::map<std::string, std::string>& extra);

/// Rejects what the operator's local.conf cannot change. @errors invalid_argument
Result<void> check_local_settings(const std::string& cluster);

} // namespace queen::app
