#pragma once
#include "harness/sql_session.hpp"
#include "support/postgres.hpp"

namespace queen::test {

/// Makes a database reject new connections. Afterwards, pg_stat_activity lists every connection
/// that it has accepted.
inline void reject_connections(const TestPostgres& server, const std::string& database) {
    SqlSession sql(server.conninfo("postgres"));
    sql.script("alter database " + database + " allow_connections false");
    // A starting backend holds this lock from before its permission check until it is listed.
    sql.wait_for("count(*) = 0 from pg_locks l join pg_database d on d.oid = l.objid "
                 "where l.classid = 'pg_database'::regclass and d.datname = $1",
                 {database});
}

} // namespace queen::test
