#include "store/pool/pg_errors.hpp"

#include "store/pool/sqlstate.hpp"

#include <libpq-fe.h>

namespace queen::store {

std::string one_line(const char* text) {
    std::string out;
    for (const char* c = text == nullptr ? "" : text; *c != '\0'; ++c) {
        const bool blank = *c == '\n' || *c == '\t' || *c == ' ';
        if (!blank) {
            out += *c;
        } else if (!out.empty() && out.back() != ' ') {
            out += ' ';
        }
    }
    if (!out.empty() && out.back() == ' ') {
        out.pop_back();
    }
    return out;
}

std::string error_field(const PGresult* result, int code) {
    return one_line(PQresultErrorField(result, code));
}

Error error_of(const PGresult* result, const PGconn* connection) {
    Error error;
    error.sqlstate = error_field(result, PG_DIAG_SQLSTATE);
    error.code = errc_of_sqlstate(error.sqlstate);
    error.message = error_field(result, PG_DIAG_MESSAGE_PRIMARY);
    if (error.message.empty()) { // raised by libpq, not by the server
        error.message = one_line(PQresultErrorMessage(result));
    }
    if (error.message.empty()) {
        error.message = one_line(PQerrorMessage(connection));
    }
    if (const std::string detail = error_field(result, PG_DIAG_MESSAGE_DETAIL); !detail.empty()) {
        error.message += " (" + detail + ")";
    }
    // The broker's functions return stored data in this field, because PostgreSQL does not log it.
    if (error.sqlstate.starts_with('Q')) {
        error.message += error_field(result, PG_DIAG_COLUMN_NAME);
    }
    if (error.sqlstate.starts_with("08")) { // a pooler lost its server, possibly after the commit
        error.sqlstate.clear();
    }
    return error;
}

bool is_stale(const Error& error) {
    // PostgreSQL does not translate the text of an internal error.
    return error.sqlstate == "26000" || error.sqlstate == "0A000" ||
           (error.sqlstate == "XX000" && error.message.starts_with("cache lookup failed"));
}

bool is_cancelled_replication_wait(const PGresult* notice) {
    // The warning has no SQLSTATE of its own, and its text depends on the server's language.
    return error_field(notice, PG_DIAG_SOURCE_FUNCTION) == "SyncRepWaitForLSN";
}

} // namespace queen::store
