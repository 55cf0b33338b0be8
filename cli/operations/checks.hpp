// The checks of `queenctl doctor`. They change nothing and need no special database privileges.
#pragma once
#include "cli/operations/encrypted_data.hpp"
#include "cli/operations/installation.hpp"

#include <chrono>
#include <filesystem>
#include <string>
#include <vector>

namespace queen::ctl {

struct Finding {
    enum class Status { ok, skipped, warning, error };

    std::string check;
    Status status;
    std::string detail;
    std::string advice{}; ///< empty if the status is ok
};

/// @param pool_size connections that one broker may open
/// @param max_age of an open transaction
std::vector<Finding> check_database(const Database& database, std::size_t pool_size,
                                    std::chrono::seconds max_age);

/// Whether the live brokers have the same routes.
Finding check_routes(const Database& database);

/// Tries the keys on the encrypted data of the database and the spool. It reports that a key is not
/// needed only if it has read everything.
Finding check_keys(const Database& database, const settings::Settings& settings, Coverage wanted);

/// @param reserve bytes that may be written to `directory` at short notice
Finding check_disk(const std::string& name, std::filesystem::path directory,
                   std::uintmax_t reserve);

/// Checks the volume of the embedded database against its reserve.
Finding check_database_disk(const settings::Settings& settings);

/// @param connections the broker's limits.connections
Finding check_descriptors(pid_t broker, std::int64_t connections);

} // namespace queen::ctl
