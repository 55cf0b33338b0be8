// Runs pg_dump and pg_restore on the queen schema.
#pragma once
#include "cli/operations/installation.hpp"

#include <cstdint>
#include <functional>

namespace queen::ctl {

/// Called every second with the number of archive bytes written or read so far.
using Progress = std::function<void(std::uintmax_t bytes)>;

/// Writes one snapshot of the schema to `archive`, an absolute path, and syncs it.
Result<void> dump_schema(const Database& database, const std::string& archive,
                         const Progress& progress);

/// Loads `archive`, an absolute path, in one transaction. The connected role owns the result.
/// @param create_schema false if an empty schema exists already
Result<void> restore_schema(const Database& database, const std::string& archive,
                            bool create_schema, const Progress& progress);

/// Finds a client program whose archives and SQL work with the major version `server`.
/// @param oldest the oldest usable version, which is preferred; at least `server`
/// @param search_path directories, separated by colons
/// @errors not_found, unsupported
Result<std::string> find_tool(const std::string& name, int server, int oldest,
                              const std::string& search_path);

/// The start of a tool's command line, with the password in the environment instead of the
/// arguments, which every local user can read.
Result<app::Command> connecting_command(const std::string& program, const std::string& conninfo);

} // namespace queen::ctl
