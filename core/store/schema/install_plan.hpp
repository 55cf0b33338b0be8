// Decides which statements bring a database to the schema of this program. sql/README.md describes
// the order: migrations, then all functions at once, then the migrations that need those functions.
#pragma once
#include "store/schema/embedded_sql.hpp"

#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace queen::store {

/// The comment on the schema is this text followed by the schema version.
inline constexpr std::string_view kSchemaMark = "queen broker schema, version ";

/// Identifies one state of sql/functions and sql/compat.
struct FunctionRevision {
    std::int64_t number = 0;
    std::string checksum;
};

/// What a database records of earlier installations.
struct Installed {
    std::int64_t version = 0;
    std::set<std::string> steps; ///< "migrations/001_log.sql 3"
    FunctionRevision functions;
};

struct InstallStep {
    std::string sql;
    std::string description; ///< for logs and errors
    bool concurrent = false; ///< must run outside a transaction
};

FunctionRevision function_revision(std::span<const SqlFile> files);

/// @return the steps in order; none if the database is current or has newer functions
std::vector<InstallStep> plan_installation(std::span<const SqlFile> files, std::int64_t version,
                                           const Installed& installed);

std::string mark_statement(std::int64_t version);

} // namespace queen::store
