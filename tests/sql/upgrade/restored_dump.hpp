// The fixture of the upgrade tests.
#pragma once
#include "sql/schema/describe.hpp"
#include "sql/sql_fixture.hpp"
#include "store/schema/installer.hpp"
#include "support/paths.hpp"
#include "support/postgres.hpp"

namespace queen::test {

inline std::string text_of(const std::string& file) {
    return file_text(source_path("tests/sql/upgrade/") + file);
}

/// Everything a broker relies on, but for what follows history: the order of columns, and the names
/// that PostgreSQL 18 gives to NOT NULL constraints.
inline std::string schema(SqlSession& session) {
    return describe_schema(session, true) + session.one(R"sql(
        select string_agg(x, e'\n' order by x) from (
            select concat_ws(' ', p.oid::regprocedure, pg_get_function_arguments(p.oid),
                             pg_get_function_result(p.oid), md5(p.prosrc), p.provolatile, p.proconfig)
            from pg_proc p where p.pronamespace = 'queen'::regnamespace
            union all select k.conname from pg_constraint k
            where k.connamespace = 'queen'::regnamespace and k.contype <> 'n'
            union all select obj_description('queen'::regnamespace, 'pg_namespace')) t (x))sql");
}

/// A database restored from the dump of a release.
class RestoredDump : public testing::Test {
protected:
    explicit RestoredDump(const std::string& dump)
        : database(server().create_database()), sql(server().conninfo(database)) {
        sql.script(file_text(build_path("tests/sql/dumps/") + dump));
        sql.script("reset all");
    }
    static TestPostgres& server() {
        static TestPostgres postgres(
            std::map<std::string, std::string>{{"max_connections", "160"}});
        return postgres;
    }
    /// The schema as it is made on an empty database.
    static std::string fresh_schema() {
        static const std::string kSchema = [] {
            const auto name = server().create_database();
            EXPECT_TRUE(store::Installer(server().conninfo(name)).run());
            SqlSession session(server().conninfo(name));
            return schema(session);
        }();
        return kSchema;
    }

    /// Moves every deadline and timestamp into the past.
    void age(const std::string& interval) {
        sql.script(sql.one(
            "select string_agg(format('update queen.%I set %2$I = %2$I - %3$L::interval where "
            "%2$I > ''epoch''', table_name, column_name, $1::text), ';') from "
            "information_schema.columns where table_schema = 'queen' and udt_name = 'timestamptz' "
            "and is_generated = 'NEVER'",
            {interval}));
    }

    /// Otherwise a broker would remove more and more of the dump, as real time passes.
    void make_recent() { age(sql.one("select max(created_at) - now() from queen.log_segments")); }

    const std::string database;
    SqlSession sql;
};

} // namespace queen::test
