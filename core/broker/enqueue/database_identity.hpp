// Lets an application check that it stages its messages in the broker's database.
#pragma once
#include "base/task.hpp"

#include <string>

namespace queen::store {
class Database;
} // namespace queen::store

namespace queen::broker {

/// Tells this database from every other, also from a restored copy or a clone. It changes when the
/// server restarts. The libraries compute the same on an application's connection.
Task<Result<std::string>> read_database_identity(store::Database& database);

} // namespace queen::broker
