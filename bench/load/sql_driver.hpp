#pragma once
#include <queen/plugin/types.hpp>

#include <libpq-fe.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace queen::bench {

struct SqlCall {
    std::size_t statement = 0; ///< index into SqlLoad::statements
    std::string text;          ///< $1
    std::string_view bytes{};  ///< $2, a bytea that a statement need not use
    std::int64_t messages = 0; ///< counted when the call completes
};

/// A closed loop of prepared statements.
struct SqlLoad {
    std::size_t connections = 1;
    std::string session_setup;
    std::vector<std::string> statements;
    /// Returns call number `step` of a connection, or nothing to end the run early. `previous` is
    /// the result of the connection's last call, in text format unless `binary_results` is set.
    std::function<std::optional<SqlCall>(std::size_t connection, std::size_t step,
                                         const PGresult* previous)>
        next;
    bool binary_results = false;
};

/// @return messages per second @throws std::runtime_error if a connection or statement fails
double run_sql_load(const std::string& conninfo, const SqlLoad& load, Nanoseconds duration);

} // namespace queen::bench
