// A schema 14 database with errors, histories and a stop, and brokers of that schema during the
// upgrade.
#include "sql/upgrade/served_dump.hpp"
#include "support/sql_files.hpp"

#include <gmock/gmock.h>

namespace queen::test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;

class UpgradeFromSchema14 : public ServedDump {
protected:
    UpgradeFromSchema14() : ServedDump("release_14.sql") {}
};

TEST_F(UpgradeFromSchema14, TheErrorsOfAnEncryptedQueueStayReadable) {
    Api api = start();
    EXPECT_EQ(schema(sql), fresh_schema());
    EXPECT_THAT(status_of(api, "patients/dead"), HasSubstr("Failing row contains (ada)"));
    EXPECT_THAT(status_of(api, "patients/retrying"), HasSubstr("Failing row contains (bob)"));
    EXPECT_THAT(api.http.get("/api/v1/dlq?queue=patients").body, HasSubstr("contains (ada)"));
}

TEST_F(UpgradeFromSchema14, AReplayedJobKeepsItsHistory) {
    Api api = start();
    EXPECT_THAT(api.http.get("/api/v1/jobs/patients/replayed?withHistory=true").body,
                AllOf(HasSubstr("contains (cy)"), HasSubstr("retried")));
    EXPECT_THAT(api.pop("patients", "batch=9").ids(), ElementsAre(testing::_));
}

TEST_F(UpgradeFromSchema14, LiftingAStopDeletesBothOfItsForms) {
    install_schema(sql);
    const char* stops =
        "select count(*) from queen.system_state where key like 'experiment_stop:%'";
    EXPECT_EQ(sql.integer(stops), 2);
    EXPECT_EQ(sql.one("select queen.lift_stop_v1('stopped arm')"), "t");
    EXPECT_EQ(sql.integer(stops), 0);
}

// A running broker sends and reads these by position.
TEST_F(UpgradeFromSchema14, NoRowTypeChanges) {
    const std::string types =
        "select relname, array(select attname || ' ' || atttypid from pg_attribute where attrelid "
        "= c.oid order by attnum) as fields from pg_class c "
        "where relnamespace = 'queen'::regnamespace and relkind = 'c'";
    sql.script("create table released as " + types);
    install_schema(sql);
    EXPECT_EQ(sql.query("select relname from released r join (" + types +
                        ") t using (relname) where r.fields <> t.fields")
                  .column(0),
              "");
}

// A running broker has prepared its calls, and fails if their result type changes.
TEST_F(UpgradeFromSchema14, EveryFunctionThatItsBrokerCallsKeepsItsArgumentsAndResult) {
    const std::string functions =
        "select proname, pg_get_function_result(oid) as result, pronargs - pronargdefaults as "
        "required, proargtypes::text || ' ' as types, (select array_agg(a) from "
        "unnest(proargnames, proargmodes) u (a, mode) where mode is null or mode = 'i') as names "
        "from pg_proc where pronamespace = 'queen'::regnamespace";
    sql.script("create table released as " + functions);
    sql.query(
        "delete from released where proname <> all (regexp_split_to_array($1, '[[:space:]]+'))",
        {text_of("release_14_calls.txt")});
    ASSERT_GT(sql.integer("select count(*) from released"), 100);
    install_schema(sql);
    EXPECT_EQ(sql.query("select proname from released r where not exists (select from (" +
                        functions +
                        ") f where f.proname = r.proname and f.result = r.result and f.required <= "
                        "r.required and starts_with(f.types, ltrim(r.types)) and "
                        "coalesce(f.names @> r.names, true))")
                  .column(0),
              "");
}

// Each installer statement commits by itself, so running brokers see every intermediate schema. A
// changed result type fails on the old connection, and an ambiguous name on a new one.
TEST_F(UpgradeFromSchema14, ItsBrokersGetTheSameResultsAfterEveryStatement) {
    const auto old_broker = [&] {
        SqlSession session(server().conninfo(database));
        session.script(text_of("release_14_statements.sql"));
        return session;
    };
    const auto replay = [](SqlSession& session) {
        session.script("begin");
        auto results = session.one("select pg_temp.work()");
        session.script("rollback");
        return results;
    };
    auto broker = old_broker();
    const auto expected = replay(broker);
    EXPECT_THAT(expected, AllOf(HasSubstr(" new\n"), HasSubstr("child completed\nduplicate\n"),
                                HasSubstr("given_up owners owner\nno_group\nmoved 1\n"),
                                HasSubstr("waiting missing\nstopped\ncurrent missing\n")));
    EXPECT_THAT(expected, AllOf(HasSubstr("suspended\n0:greet 0:greet:[7] open\n"),
                                HasSubstr("open m1 f f\nopen m3 f f\nopen m4 f f\nopen m5 t f\n"),
                                HasSubstr("ordered m2 f f\nordered m3 t t\n")));
    for (const auto& step : pending_steps(sql)) {
        SCOPED_TRACE("after " + step.description);
        sql.script(step.sql);
        auto reconnected = old_broker();
        ASSERT_EQ(replay(broker), expected);
        ASSERT_EQ(replay(reconnected), expected);
    }
}

} // namespace
} // namespace queen::test
