// Scheduled statistics refreshes count a large queue less often than the others.
#include "sql/sql_fixture.hpp"

namespace queen::test {
namespace {

/// Queues a to e in id order, with one message per partition. Queue c has two partitions and counts
/// as large.
class LargeQueueStats : public SqlTest {
protected:
    LargeQueueStats() : SqlTest(Database::own) {
        mutate({"_recount_interval", "> 50000 THEN p_partitions * interval '300 microseconds'",
                "> 1 THEN interval '100 s'"});
        sql.script("insert into queen.queues (id, name) "
                   "select repeat(n, 32)::uuid, n from unnest('{a,b,c,d,e}'::text[]) n");
        wildcard({.queue = "c"});
        push("c", "second", {"1"});
        push_to_all("1");
        refresh(false);
    }

    void push_to_all(const std::string& id) {
        for (const char* queue : {"a", "b", "c", "d", "e"}) {
            push(queue, "p", {id});
        }
    }

    /// @return the cached message count of each queue
    std::string refresh(bool force, int page = 500) {
        EXPECT_EQ(sql.one(R"sql(
            with recursive steps as (
                select * from queen.refresh_stats_step_v1(null, $1, $2)
                union all
                select n.* from (select next from steps where next is not null offset 0) s,
                                queen.refresh_stats_step_v1(s.next, $1, $2) n)
            select sum(queues) || ' ' || sum(partitions) from steps)sql",
                          {page, force}),
                  "5 6");
        sql.script("select queen.stats_refreshed_v1(0)");
        return sql.query("select total from queen.queue_stats order by queue_id").column(0);
    }

    std::int64_t field(const std::string& call, const std::string& path) {
        return sql.integer("select (queen." + call +
                               " #> $2)::bigint from (select $1::uuid) t (tenant)",
                           {kTenant, path});
    }
};

TEST_F(LargeQueueStats, OnlyTheLargeQueueWaitsForItsInterval) {
    push_to_all("2");
    clock(99);
    for (const int page : {1, 2, 3, 500}) {
        EXPECT_EQ(refresh(false, page), "2 2 2 2 2") << page;
    }
    clock(101);
    EXPECT_EQ(refresh(false), "2 2 3 2 2");
}

TEST_F(LargeQueueStats, ARequestedRefreshCountsEveryQueue) {
    push_to_all("2");
    EXPECT_EQ(refresh(true), "2 2 3 2 2");
}

TEST_F(LargeQueueStats, ARateCoversTheTimeBetweenTheLastTwoCounts) {
    clock(10'000);
    refresh(false);
    push("c", "p", {"2", "3", "4", "5"});
    clock(11'000);
    refresh(false);
    EXPECT_EQ(
        sql.one(
            "select queen.resources_overview_cached_v1($1) #>> '{throughput,ingestedPerSecond}'",
            {kTenant}),
        "0.004");
}

TEST_F(LargeQueueStats, LagIsReportedAsOfTheLastCount) {
    clock(5);
    refresh(true);
    clock(65);
    refresh(false);
    const std::string overview = "resources_overview_cached_v1(tenant)";
    EXPECT_EQ(field(overview, "{statsAge}"), 60);
    EXPECT_EQ(field(overview, "{lag,time,min}"), 5);
    EXPECT_EQ(field(overview, "{lag,time,max}"), 65);
    EXPECT_EQ(field("list_queues_cached_v1(gen_random_uuid())", "{statsAge}"), 0)
        << "another tenant";
    EXPECT_EQ(field("cluster_figures_v1(10)", "{groups,0,age}"), 5);
    EXPECT_EQ(field("search_groups_v1(tenant, 'c', null, '', 'lag', 10, 0)", "{rows,0,lagSeconds}"),
              5);
}

} // namespace
} // namespace queen::test
