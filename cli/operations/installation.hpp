// Direct access to a broker's configuration and database, for commands that do not use HTTP.
#pragma once
#include "app/embedded/embedded_postgres.hpp"
#include "cli/command.hpp"
#include "store/pool/pg_session.hpp"

#include <filesystem>
#include <memory>
#include <string>

namespace queen::ctl {

inline constexpr Flag kConfigFlag{
    "config", "FILE", "The broker's configuration (default: /etc/queen/queen.yaml if present)."};
inline constexpr Flag kDataFlag{
    "data", "DIR", "The broker's data directory. The default configuration file is not read."};
inline constexpr Flag kDatabaseFlag{"database", "URL",
                                    "Use this database, or file:PATH, instead of database.url."};

/// The settings that a broker would get from the three flags above and the environment.
/// @errors invalid_argument
Result<settings::Settings> broker_settings(Session& session);

/// Fails if `directory` exists and belongs to another user. That user's broker could not read the
/// files that this process creates there. A writable directory of root is accepted.
/// @errors conflict
Result<void> check_owner(const std::filesystem::path& directory);

/// What to do if the database is an embedded one.
enum class Embedded {
    attach,          ///< use the running server
    attach_or_start, ///< also start a server on an existing cluster
    take_over,       ///< lock the data directory, and create the cluster if it is missing
};

struct Database {
    std::unique_ptr<app::EmbeddedPostgres> server; ///< set if this process runs the server
    std::string conninfo;
    std::unique_ptr<store::PgSession> connection;

    static Result<Database> open(const settings::Settings& settings, Embedded mode);

    int major() const { return connection->server_version() / 10'000; }
    /// Runs a query for one text value. NULL and no row both yield an empty string.
    Result<std::string> text(const store::Statement& query,
                             const store::Parameters& parameters = {}) const;
};

/// A size rounded for display, such as "1.5 GiB".
std::string rounded_size(std::uintmax_t bytes);

} // namespace queen::ctl
