#include "sql/sql_fixture.hpp"
#include "support/sql_files.hpp"

namespace queen::test {
namespace {

class Install : public SqlTest {
protected:
    Install() : SqlTest(Database::own) {}
    /// Everything the catalog says about the schema, as one text.
    std::string catalog() {
        return sql.one(
            "select string_agg(x, e'\\n' order by x) from ("
            "select 'f ' || p.oid || p.oid::regprocedure || md5(p.prosrc) from pg_proc p where "
            "pronamespace = 'queen'::regnamespace union all "
            "select 'c ' || c.oid || c.relname || c.relfilenode || coalesce(c.reloptions::text, "
            "'') || coalesce((select t.reloptions::text from pg_class t where t.oid = "
            "c.reltoastrelid), '') from pg_class c where relnamespace = 'queen'::regnamespace "
            "union all select 'a ' || attrelid || attname || atttypid || attstorage::text from "
            "pg_attribute where attrelid in (select oid from pg_class where relnamespace = "
            "'queen'::regnamespace)) t (x)");
    }
    std::string options(const std::string& table) {
        return sql.one("select array_to_string(reloptions, ' ') from pg_class where oid = "
                       "$1::regclass",
                       {"queen." + table});
    }
};

TEST_F(Install, ASecondRunChangesNothing) {
    install_schema(sql); // puts the real clock back
    const std::string before = catalog();
    install_schema(sql);
    EXPECT_EQ(catalog(), before);
}

// A boot under load must not queue behind, or block, those who use the tables (F-25).
TEST_F(Install, ASecondRunTakesNoLockThatPushesAndPopsConflictWith) {
    push("q", "p", {"a"});
    SqlSession user = connect();
    user.script("begin");
    user.query("select tests.push_one('q', 'p', 1, $1, -1, 'x')", {hash("b")});
    user.query("select tests.claim_queue('q', 'g', 1, 0, 'w')");
    sql.script("set lock_timeout = '5s'");
    EXPECT_NO_THROW(install_schema(sql));
    user.script("commit");
}

// F-18, F-20
TEST_F(Install, HotTablesHaveRoomAndAreVacuumedEarlyWithoutTruncation) {
    const std::string tail = " autovacuum_vacuum_scale_factor=0 autovacuum_vacuum_threshold=500 "
                             "autovacuum_vacuum_cost_delay=0 vacuum_truncate=false";
    EXPECT_EQ(options("log_partitions"), "fillfactor=70" + tail);
    EXPECT_EQ(options("log_consumers"), "fillfactor=50" + tail);
}

// F-18, F-19
TEST_F(Install, AppendedTablesAreVacuumedByLargeSharesWithoutTruncation) {
    for (const std::string table : {"log_segments", "log_txns"}) {
        const std::string toast =
            sql.one("select reltoastrelid::regclass::text from pg_class where oid = $1::regclass",
                    {"queen." + table});
        for (const std::string option :
             {"autovacuum_vacuum_scale_factor=0.1", "autovacuum_vacuum_insert_scale_factor=0.3",
              "autovacuum_vacuum_cost_delay=0", "vacuum_truncate=false"}) {
            EXPECT_NE(options(table).find(option), std::string::npos) << table << option;
            EXPECT_TRUE(sql.yes("select $2 = any (reloptions) from pg_class where oid = "
                                "$1::regclass",
                                {toast, option}))
                << table << option;
        }
    }
    EXPECT_EQ(sql.query("select attstorage from pg_attribute where (attrelid, attname) in "
                        "(('queen.log_segments'::regclass, 'blob'), "
                        "('queen.log_txns'::regclass, 'hashes'))")
                  .column(0),
              "e e");
}

TEST_F(Install, AStorageOptionThatAnOperatorChangedStays) {
    sql.script("alter table queen.log_partitions set (fillfactor = 60)");
    install_schema(sql);
    EXPECT_NE(options("log_partitions").find("fillfactor=60"), std::string::npos);
}

TEST_F(Install, SegmentsHaveNoIndexButTheirKey) {
    EXPECT_EQ(sql.query("select c.relname || count(*) from pg_index i join pg_class c on c.oid = "
                        "i.indrelid where c.relname in ('log_segments', 'log_txns', "
                        "'log_consumers') group by c.relname order by 1")
                  .column(0),
              "log_consumers1 log_segments1 log_txns1");
}

// Walks over what was written lately end with the partition's id, which the index once lacked.
TEST_F(Install, AnIndexOfAnOlderShapeIsMadeAnew) {
    sql.script("drop index queen.log_partitions_written");
    sql.script("create index log_partitions_written on queen.log_partitions "
               "(queue_id, last_write_at)");
    sql.script("delete from queen.migrations where name = 'migrations/001_log.sql'");
    install_schema(sql);
    EXPECT_TRUE(sql.yes("select pg_get_indexdef('queen.log_partitions_written'::regclass) like "
                        "'%(queue_id, last_write_at, id)'"));
}

// F-63: an older signature beside the new one would make calls ambiguous.
TEST_F(Install, AnOlderSignatureIsRemoved) {
    sql.script("create function queen.log_segment_at_v1(p uuid, o bigint, extra text default '') "
               "returns integer language sql as 'select 1'");
    sql.script(
        "create function queen.log_append_v3(q text, p text, g text, b integer, l integer, w "
        "text) returns integer language sql as 'select 1'");
    EXPECT_THROW(sql.query("select * from queen.log_segment_at_v1(gen_random_uuid(), 1)"),
                 SqlError);
    install_schema(sql);
    EXPECT_NO_THROW(sql.query("select * from queen.log_segment_at_v1(gen_random_uuid(), 1)"));
    EXPECT_EQ(sql.integer("select count(*) from pg_proc where pronamespace = 'queen'::regnamespace "
                          "and proname in ('log_segment_at_v1', 'log_append_v3')"),
              2);
}

// A statement that is running during an upgrade may still call it.
TEST_F(Install, AnInternalFunctionWithOtherRowTypesIsRetiredBeforeItIsDropped) {
    const std::string signatures = "select count(*) from pg_proc where proname = '_f'";
    for (const std::string type : {"pop_v2", "candidate"}) {
        sql.query(
            "select queen._install_functions(1, '', $1)",
            {"CREATE OR REPLACE FUNCTION queen._f(queen." + type + ") RETURNS int RETURN 1;"});
    }
    EXPECT_EQ(sql.integer(signatures), 2);
    install_schema(sql);
    EXPECT_EQ(sql.integer(signatures), 0);
}

TEST_F(Install, AFunctionOfThePreviousRevisionIsRemovedAndAnOperatorsStays) {
    sql.script("create function queen.retired() returns integer return 1; "
               "create function queen.custom() returns integer return 1; "
               "update queen.function_revision set names = names || '{retired}'");
    install_schema(sql);
    EXPECT_TRUE(sql.yes("select to_regproc('queen.retired') is null"));
    EXPECT_EQ(sql.one("select queen.custom()"), "1");
}

} // namespace
} // namespace queen::test
