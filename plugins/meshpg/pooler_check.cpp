#include "pooler_check.hpp"

#include "session.hpp"

#include <libpq-fe.h>
#include <poll.h>

#include <memory>
#include <optional>

namespace queen::meshpg {
namespace {

using Connection = std::unique_ptr<PGconn, decltype(&PQfinish)>;

constexpr int kQueryTimeoutMs = 5'000; // a full pool in session mode makes the query wait
constexpr int kRounds = 4;             // other clients' traffic can hide the sharing in one round

/// The server process that runs the connection's next statement.
std::optional<std::string> backend_pid(const Connection& connection) {
    if (PQsendQuery(connection.get(), "SELECT pg_catalog.pg_backend_pid()") == 0) {
        return std::nullopt;
    }
    std::optional<std::string> pid;
    for (;;) {
        while (PQisBusy(connection.get()) != 0) {
            pollfd socket{PQsocket(connection.get()), POLLIN, 0};
            if (::poll(&socket, 1, kQueryTimeoutMs) == 0 || PQconsumeInput(connection.get()) == 0) {
                return std::nullopt;
            }
        }
        const std::unique_ptr<PGresult, decltype(&PQclear)> result(PQgetResult(connection.get()),
                                                                   PQclear);
        if (result == nullptr) {
            return pid;
        }
        if (PQntuples(result.get()) == 1) {
            pid = PQgetvalue(result.get(), 0, 0);
        }
    }
}

} // namespace

bool is_transaction_pooler(const std::string& conninfo) {
    const Connection first(Session::by_libpq(conninfo), PQfinish);
    const auto pid = backend_pid(first);
    if (!pid || *pid == std::to_string(PQbackendPID(first.get()))) {
        return false; // a pooler reports an invented process id at login
    }
    // In session mode a client keeps its backend, and no other client gets it.
    const Connection second(Session::by_libpq(conninfo), PQfinish);
    for (int round = 0; round < kRounds; ++round) {
        if (backend_pid(first).value_or(*pid) != *pid || backend_pid(second) == pid) {
            return true;
        }
    }
    return false;
}

} // namespace queen::meshpg
