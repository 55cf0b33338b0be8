// Scheduled statistics refreshes read only the changed partitions of a large queue, and count a
// queue with very many of those less often.
#include "sql/sql_fixture.hpp"

#include <random>

namespace queen::test {
namespace {

/// Queues a to e in id order, with one message per partition. Queue c has two partitions and counts
/// as large.
class LargeQueueStats : public SqlTest {
protected:
    LargeQueueStats() : SqlTest(Database::own) {
        mutate({"_is_large_queue", "> 2000", "> 1"});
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

/// Queue q counts as large.
class ChangedPartitions : public SqlTest {
protected:
    ChangedPartitions() : SqlTest(Database::own) { mutate({"_is_large_queue", "> 2000", "> 0"}); }

    void wait(int seconds) { clock(now += seconds); }
    void consume(const std::string& group, int partitions = 100) {
        wildcard({.group = group, .auto_ack = true, .partitions = partitions});
    }
    /// @return the stored statistics
    std::string refresh() {
        sql.script("select queen.refresh_stats_step_v1(null, 10, false)");
        return sql.one(R"sql(
            select (select string_agg((to_jsonb(s) - '{fingerprint, as_of, counted_at, sampled_at,
                                       sampled_pushed, sampled_consumed}'::text[])::text, '')
                    from queen.queue_stats s)
                || (select coalesce(string_agg(g::text, ' ' order by consumer_group), '')
                    from queen.group_stats g))sql");
    }
    /// The statistics that a small queue would get.
    std::string recount() {
        sql.script("begin; delete from queen.queue_stats; delete from queen.group_stats");
        mutate({"_is_large_queue", "> 0", "< 0"});
        std::string statistics = refresh();
        sql.script("rollback");
        return statistics;
    }
    std::int64_t examined() { return sql.integer("select examined from queen.large_queue_stats"); }

    int now = 0;
};

TEST_F(ChangedPartitions, AnIdlePartitionIsNotRead) {
    for (int i = 0; i < 20; ++i) {
        push("q", "p" + std::to_string(i), {"a"});
    }
    consume("g");
    wait(130);
    refresh();
    EXPECT_EQ(examined(), 20);
    wait(10);
    push("q", "p3", {"b"});
    push("q", "new", {"a"});
    EXPECT_EQ(refresh(), recount());
    EXPECT_EQ(examined(), 2);
    consume("g");
    for (int i = 0; i < 2; ++i) {
        wait(130);
        EXPECT_EQ(refresh(), recount());
    }
    EXPECT_EQ(examined(), 0);
}

TEST_F(ChangedPartitions, ACountSkipsDrainedPartitionsThatAwaitRetention) {
    for (int i = 0; i < 20; ++i) {
        push("q", "p" + std::to_string(i), {"a"});
    }
    sql.script("update queen.queues set retention_enabled = true, completed_retention_seconds = 1");
    consume("__QUEUE_MODE__");
    wait(130);
    refresh();
    push("q", "p3", {"b"});
    EXPECT_EQ(sql.one("select waiting || ' in ' || examined from queen.count_messages_v1($1, 'q')",
                      {kTenant}),
              "1 in 1");
}

TEST_F(ChangedPartitions, AQuietQueueIsCountedAgainOnlyAfterAChange) {
    push("q", "p", {"a", "b"});
    wait(130);
    const std::string counted = refresh();
    sql.script("begin");
    mutate({"_scan_large_queue", "BEGIN", "BEGIN RAISE 'counted again';"});
    wait(400);
    EXPECT_EQ(refresh(), counted);
    EXPECT_EQ(sql.one("select as_of = queen._clock() from queen.queue_stats"), "t");
    sql.script("rollback");

    pop({.group = "pinned", .budget = 1});
    wait(10);
    EXPECT_NE(refresh(), counted);
    EXPECT_EQ(refresh(), recount());
}

TEST_F(ChangedPartitions, KeysAtTheirLimitAreNotCountedAgainWhileWorkersPoll) {
    sql.script(R"(select queen.configure_queue_v1('q', '{"ordering": "none", "maxInFlight": 1}'))");
    push("q", "p", {"a", "b"});
    wildcard({.lease = 900});
    const auto poll_and_refresh = [&](int seconds) {
        wait(seconds);
        sql.script("select queen._note_event(id, 'polled', 'g') from queen.queues");
        return refresh();
    };
    poll_and_refresh(130);
    poll_and_refresh(60);
    const std::string held = poll_and_refresh(60);
    sql.script("begin");
    mutate({"_scan_large_queue", "BEGIN", "BEGIN RAISE 'counted again';"});
    EXPECT_EQ(poll_and_refresh(60), held);
    sql.script("rollback");

    EXPECT_NE(poll_and_refresh(900), held); // the lease has expired
    EXPECT_EQ(refresh(), recount());
}

TEST_F(ChangedPartitions, DeletingTheQueueDeletesTheStatisticsOfItsPartitions) {
    push("q", "p", {"a"});
    push("other", "p", {"a"});
    sql.script(
        "select queen.refresh_stats_step_v1((queen.refresh_stats_step_v1(null, 10)).next, 10)");
    ASSERT_EQ(sql.integer("select count(*) from queen.partition_stats"), 2);
    sql.script("delete from queen.queues where name = 'q'");
    EXPECT_EQ(sql.one("select string_agg(q.name, ',') from queen.partition_stats s "
                      "left join queen.queues q on q.id = s.queue_id having count(*) = 1"),
              "other");
}

TEST_F(ChangedPartitions, ThePeriodicFullScanFindsAGroupThatDidNotRegister) {
    push("q", "p", {"a", "b"});
    consume("g");
    wait(130);
    refresh();
    pop({.group = "pinned", .budget = 1});
    wait(301);
    EXPECT_EQ(refresh(), recount());
}

TEST_F(ChangedPartitions, RandomChangesGiveTheStatisticsOfAFullCount) {
    mutate({"_full_scan_interval", "5 minutes", "5 days"});
    std::mt19937 random(1);
    const auto any = [&](unsigned count) { return static_cast<int>(random() % count); };
    push("q", "p0", {"first"});
    for (int step = 0; step < 150; ++step) {
        const std::string partition = "p" + std::to_string(any(5));
        const std::string group = "g" + std::to_string(any(2));
        const std::string id = std::to_string(step);
        const int kind = any(14);
        if (kind < 3) {
            push("q", partition, {id, id + "b"});
        } else if (kind < 7) {
            consume("g0");
            consume("g1");
        } else if (kind == 7) {
            push("q", partition, {id});
            wildcard({.group = group, .worker = id});
            ack({{id, any(2) == 0 ? "dlq" : "failed"}}, id, partition, group);
        } else if (kind == 8) {
            configure("q", R"({"retentionEnabled": true, "retentionSeconds": )" +
                               std::to_string(500 * any(4)) + "}");
        } else if (kind == 9) {
            sql.query("select queen.log_seek_consumer_group_v1($1, 'q', $2, $3)",
                      {group, false, "2030-01-01Z"});
        } else if (kind == 10) {
            sql.script(any(2) == 0 ? "select queen.purge_step(tests.tenant(), 'q', null, null)"
                                   : "select queen.log_delete_consumer_group_v1('g1')");
        } else if (kind == 11) {
            sql.script("delete from queen.log_dlq");
        } // otherwise only time passes
        sql.script("select queen.log_retention_step_v1(partition_id, cutoff, completed_cutoff, 99) "
                   "from queen.log_due_v1('retention', null, null, null, 99)");
        wait(any(2) == 0 ? 1 : 130);
        ASSERT_EQ(refresh(), recount()) << "step " << step << " of kind " << kind;
    }
}

} // namespace
} // namespace queen::test
