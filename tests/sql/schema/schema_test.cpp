// Checks the generated files of sql/ and the bodies of the functions. With QUEEN_UPDATE_SCHEMA set,
// as by tools/update-schema, it rewrites the generated files instead.
#include "sql/schema/describe.hpp"
#include "sql/sql_fixture.hpp"
#include "store/schema/install_plan.hpp"
#include "support/paths.hpp"

#include <cstdlib>

namespace queen::test {
namespace {

class Schema : public SqlTest {
protected:
    Schema() : SqlTest(Database::own) {}
    const bool update = std::getenv("QUEEN_UPDATE_SCHEMA") != nullptr;
};

TEST_F(Schema, TheGeneratedFileDescribesAFreshDatabase) {
    const std::string path = source_path("sql/schema.sql");
    std::string migrations;
    for (const store::SqlFile& file : store::embedded_sql()) {
        migrations += file.name.starts_with("migrations/") ? file.text : "";
    }
    const std::string described = describe_schema(sql, false, migrations);
    if (update) {
        std::ofstream(path) << described;
    }
    EXPECT_EQ(file_text(path), described) << "run tools/update-schema";
}

TEST_F(Schema, TheInternalsGroupEveryColumnOfJobs) {
    EXPECT_EQ(sql.query(R"sql(
        select attname from pg_attribute
        where attrelid = 'queen.jobs'::regclass and attnum > 0 and not attisdropped
          and strpos(split_part(split_part($1, '### The columns of a job', 2), e'\n#', 1), '`' || attname || '`') = 0)sql",
                        {file_text(source_path("docs/internals/deliveries.md"))})
                  .column(0),
              "");
}

TEST_F(Schema, TheRevisionRisesWhenAFunctionChanges) {
    const std::string path = source_path("sql/revision");
    const auto revision = store::function_revision(store::embedded_sql());
    const std::string ending = " " + revision.checksum + "\n";
    if (update && !file_text(path).ends_with(ending)) {
        std::ofstream(path) << revision.number + 1 << ending;
    }
    EXPECT_TRUE(file_text(path).ends_with(ending)) << "run tools/update-schema";
}

TEST_F(Schema, EveryFunctionFileIsValidOnItsOwn) {
    for (const store::SqlFile& file : store::embedded_sql()) {
        if (file.name.starts_with("functions/") || file.name.starts_with("compat/")) {
            EXPECT_NO_THROW(sql.script(std::string(file.text))) << file.name;
            EXPECT_EQ(
                sql.one(
                    R"(select substring($1 from '(?n)^(?:CREATE (?!OR REPLACE FUNCTION queen\.)|DROP |ALTER |DO |SELECT |-- @$).*'))",
                    {file.text}),
                "")
                << file.name << " may hold only functions";
        }
    }
}

TEST_F(Schema, PlpgsqlCheckFindsNoError) {
    sql.script("create extension plpgsql_check");
    EXPECT_EQ(sql.one(R"sql(
        select string_agg(format('%s, line %s: %s', p.proname, c.lineno, c.message), e'\n')
        from pg_proc p join pg_language l on l.oid = p.prolang and l.lanname = 'plpgsql'
        left join pg_trigger t on t.tgfoid = p.oid,
        plpgsql_check_function_tb(p.oid, coalesce(t.tgrelid, 0), fatal_errors => false) c
        where p.pronamespace = 'queen'::regnamespace and (p.prorettype <> 'trigger'::regtype or t.oid is not null)
          and (c.level = 'error' or c.message like 'unused variable%'))sql"),
              "");
}

TEST_F(Schema, OnlyTheCursorFolderChangesACursor) {
    for (const store::SqlFile& file : store::embedded_sql()) {
        if (file.name.starts_with("functions/") && !file.name.starts_with("functions/cursor/")) {
            EXPECT_EQ(
                sql.one(R"(select substring($1 from 'UPDATE queen\.log_consumers|cursor\.\w+ :='))",
                        {file.text}),
                "")
                << file.name;
        }
    }
}

TEST_F(Schema, NoFunctionOfAClaimOrAnAckHasOverTenParameters) {
    std::string text;
    for (const store::SqlFile& file : store::embedded_sql()) {
        for (const std::string folder : {"ack", "candidates", "claim", "common", "consume",
                                         "cursor", "limits", "log", "state"}) {
            text += file.name.starts_with("functions/" + folder + "/") ? file.text : "";
        }
    }
    ASSERT_FALSE(text.empty());
    // OUT parameters count. The columns of RETURNS TABLE, which have the mode t, do not.
    EXPECT_EQ(sql.query(R"sql(
        select proname from pg_proc
        where pronamespace = 'queen'::regnamespace
          and coalesce(cardinality(array_remove(proargmodes, 't')), pronargs) > 10
          and strpos($1, 'FUNCTION queen.' || proname || '(') > 0)sql",
                        {text})
                  .column(0),
              "");
}

TEST_F(Schema, ThePlannerInlinesPredicatesAndConstructors) {
    sql.script("create temp table t (c queen.log_consumers, r queen.log_runs, q queen.queues, "
               "at timestamptz, id uuid, s text, n integer)");
    for (const std::string call : {"_is_live(at, at)",
                                   "_is_leased(c, at)",
                                   "_is_leased_by(c, s, at)",
                                   "_is_delayed(c, at)",
                                   "_is_idle(c, at)",
                                   "_is_held(c, n, at)",
                                   "_may_redeliver(c, at)",
                                   "_run_is_leased(r, at)",
                                   "_run_is_delayed(r, at)",
                                   "_fate(q, s, n, n, n)",
                                   "_new_ack(id, id, s, s, s)",
                                   "_run_claim(n, n, id, s, n, '{}', n, n, r)",
                                   "_new_verdict(n, n, (s, s), id, s, true, n)",
                                   "_locked_key(c, q, ctid, n, n, n)",
                                   "_pop_limits(q, null, true, at)",
                                   "_new_ack_result(n, s, s)",
                                   "_batch_claim(n, n, id, n, n, n, n, n, n, n)",
                                   "_delivers_new_next(c, at)",
                                   "_delivers_at_once(q)",
                                   "_queue_mode()",
                                   "_new_settlement(id, s, n)",
                                   "_new_run(c, '{}')",
                                   "_group_lock(id, s)",
                                   "_limit_lock(id, s)",
                                   "_selects_name(s, s)"}) {
        EXPECT_EQ(sql.one("explain (verbose, format json) select queen." + call + " from t")
                      .find("queen._"),
                  std::string::npos)
            << call;
    }
}

// PostgreSQL rejects such a column while some objects depend on the table's row type. 15.20 knows
// more of them than earlier releases, so tests/postgresql also runs this on the newest one.
TEST_F(Schema, EveryTableCanGainAColumnWithADefault) {
    const auto tables = sql.query("select oid::regclass from pg_class "
                                  "where relnamespace = 'queen'::regnamespace and relkind = 'r'");
    ASSERT_GT(tables.size(), 50U);
    for (std::size_t i = 0; i < tables.size(); ++i) {
        sql.script("begin");
        EXPECT_NO_THROW(sql.script("alter table " + tables.get(i, 0) +
                                   " add column probe integer not null default 0"));
        sql.script("rollback");
    }
}

TEST_F(Schema, CurrentFunctionsDoNotCallThoseOfEarlierReleases) {
    std::string compat;
    for (const store::SqlFile& file : store::embedded_sql()) {
        compat += file.name.starts_with("compat/") ? file.text : "";
    }
    EXPECT_EQ(sql.query(R"sql(
        with compat as (select (regexp_matches($1, 'FUNCTION queen\.(\w+)', 'g'))[1] as name)
        select p.proname from pg_proc p, compat c
        where p.pronamespace = 'queen'::regnamespace and p.proname not in (table compat)
          and strpos(p.prosrc, 'queen.' || c.name || '(') > 0)sql",
                        {compat})
                  .column(0),
              "");
}

} // namespace
} // namespace queen::test
