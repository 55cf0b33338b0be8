// Runs each administrative operation of scaling.sql at two data sizes and compares the work done.
#include "sql/sql_fixture.hpp"
#include "support/paths.hpp"

#include <fstream>
#include <sstream>

namespace queen::test {
namespace {

class Scaling : public SqlTest {
protected:
    Scaling() : SqlTest(Database::own) {
        std::stringstream text;
        text << std::ifstream(source_path("tests/sql/scaling.sql")).rdbuf();
        sql.script(text.str());
        sql.script("call grow(2)");
    }

    SqlRows costs() { return sql.query("select call, linear, cost(call) from operations"); }

    /// PostgreSQL may keep a plan from the sixth execution on.
    void cache_plans() {
        for (int i = 0; i < 7; ++i) {
            costs();
        }
    }

    /// @param prepare SQL that runs after each growth
    void expect_scaling(const std::string& prepare = {}) {
        const auto costs_at = [&](const std::string& size) {
            sql.script("call grow(" + size + ");" + prepare);
            sql.script("select queen.refresh_stats_step_v1(null, 100000); "
                       "update queen.queue_stats set fingerprint = null");
            return costs();
        };
        const SqlRows small = costs_at("100");
        const SqlRows large = costs_at("1000");
        for (std::size_t i = 0; i < small.size(); ++i) {
            const int factor = small.get(i, 1) == "t" ? 25 : 3; // deeper indexes cost a little
            EXPECT_LE(large.integer(i, 2), factor * small.integer(i, 2)) << small.get(i, 0);
        }
    }

    std::int64_t cost(const std::string& call) { return sql.integer("select cost($1)", {call}); }
};

TEST_F(Scaling, WithoutStatistics) {
    expect_scaling("discard plans");
}

TEST_F(Scaling, WithCurrentStatistics) {
    expect_scaling("analyze");
}

TEST_F(Scaling, WithPlansMadeForTinyTables) {
    cache_plans();
    expect_scaling();
}

TEST_F(Scaling, WithPlansAndStatisticsOfTinyTables) {
    sql.script("analyze");
    cache_plans();
    expect_scaling();
}

TEST_F(Scaling, AfterAVacuumWithoutMessages) {
    for (const std::string table : {"jobs", "log_timers", "log_dlq", "log_txns", "log_segments"}) {
        sql.script("delete from queen." + table);
        sql.script("vacuum queen." + table);
    }
    expect_scaling();
}

TEST_F(Scaling, EmptyQueuesCostRetentionNothingAndStatisticsLittle) {
    sql.script("insert into queen.queues (name, retention_enabled, retention_seconds, ttl) "
               "select 'empty' || generate_series(1, 2000), true, 60, 60");
    for (const std::string work : {"retention", "max_wait", "txns"}) {
        const auto call = "log_due_v1('" + work + "', null, null, null, 1000)";
        cost(call); // loads the catalog caches
        EXPECT_LT(cost(call), 200) << work;
    }
    sql.script("select queen.refresh_stats_step_v1(null, 100000)");
    EXPECT_LT(cost("refresh_stats_step_v1(null, 100000)"), 7 * 2000) << "three range scans";
}

TEST_F(Scaling, DeletingAGroupOfManyQueuesDoesNotFillTheLockTable) {
    sql.script("call grow(1500)");
    sql.script("begin; select queen.log_delete_consumer_group_v1('g')");
    EXPECT_LE(sql.integer("select count(*) from pg_locks where locktype = 'advisory' and "
                          "pid = pg_backend_pid()"),
              1000);
    EXPECT_EQ(sql.integer("select count(*) from queen.log_consumers where consumer_group = 'g'"),
              0);
}

} // namespace
} // namespace queen::test
