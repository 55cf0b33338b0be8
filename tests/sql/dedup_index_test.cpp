// Deduplication when the window does not fit in a broker's cache.
#include "sql/sql_fixture.hpp"

namespace queen::test {
namespace {

class DedupIndex : public SqlTest {
protected:
    static constexpr const char* kFullCache = "{(,0)}";
    static constexpr const char* kGenerated = "-2";

    /// Appends the ids `first` to `first + count - 1` without a verified range.
    static std::string call(std::int64_t first, std::int64_t count, const std::string& suspects,
                            const std::string& verified, bool wait) {
        return "select status || coalesce(' ' || offsets::text, ''), probed from "
               "unnest(queen.log_append_v3(array[tests.segment('q', 'p', "
               "(select string_agg(decode(md5(i::text), 'hex'), '' order by i) "
               "from generate_series(" +
               std::to_string(first) + ", " + std::to_string(first + count - 1) +
               ") i), p_suspects => '" + suspects + "', p_verified => " + verified + ")], " +
               (wait ? "true" : "false") + ", null))";
    }
    std::string append(std::int64_t first, std::int64_t count, bool wait = true) {
        return sql.one(call(first, count, kFullCache, "-1", wait));
    }
    /// Stores new ids, 100 in a segment, and indexes nothing. An id equals its offset.
    void fill(std::int64_t count) {
        for (const auto end = next + count; next < end; next += 100) {
            sql.query(call(next, 100, kFullCache, kGenerated, true));
        }
    }
    /// The buffers that an append of 100 new ids touches, as the mean of several.
    std::int64_t buffers(const std::string& verified) {
        constexpr int kAppends = 8;
        std::int64_t sum = 0;
        for (int i = 0; i < kAppends; ++i, next += 100) {
            const auto plan = sql.one("explain (analyze, buffers, format json) " +
                                      call(next, 100, kFullCache, verified, false));
            sum += sql.integer("select (p ->> 'Shared Hit Blocks')::int + (p ->> 'Shared Read "
                               "Blocks')::int from jsonb_path_query($1, '$[0].Plan') p",
                               {plan});
        }
        EXPECT_EQ(sql.integer("select last_offset + 1 from queen.log_partitions"), next);
        return sum / kAppends;
    }
    std::string runs() {
        return sql.query("select offsets from queen.log_dedup_runs order by 1").column(0);
    }
    std::int64_t entries() { return sql.integer("select count(*) from queen.log_dedup_index"); }
    /// Returns the number of steps.
    int purge(int rows) {
        int steps = 0;
        while (sql.yes("select queen.log_purge_dedup_index_v1($1)", {rows})) {
            ++steps;
        }
        return steps;
    }

    std::int64_t next = 0;
};

TEST_F(DedupIndex, AnAppendCostsTheSameWithTenTimesTheIdsInTheWindow) {
    const auto costs_at = [&](std::int64_t ids) {
        fill(ids - next);
        const auto generated = buffers(kGenerated);
        EXPECT_EQ(append(next++, 1), "queued");
        const auto rows = sql.query(call(next++, 1, kFullCache, "-1", false));
        EXPECT_LE(rows.integer(0, 1), 256) << "offsets compared one by one";
        return std::pair(generated, buffers("-1"));
    };
    const auto [small_generated, small] = costs_at(8'000);
    const auto [large_generated, large] = costs_at(80'000);
    EXPECT_LE(large_generated, small_generated * 5 / 4);
    EXPECT_LE(large, small * 3 / 2) << "the index may be one level deeper";
}

TEST_F(DedupIndex, NothingIsIndexedForGeneratedIdsOrForACacheWithRoom) {
    fill(2'000);
    EXPECT_EQ(sql.one(call(next, 1, "{}", "-1", false)), "deferred");
    EXPECT_EQ(sql.one(call(next, 1, "{}", "-1", true)), "queued");
    EXPECT_EQ(runs(), "");
}

TEST_F(DedupIndex, AClaimNeedNotCompareGeneratedIds) {
    fill(200);
    EXPECT_TRUE(
        sql.yes("select bool_and((distinct_since = '-infinity') is true) from queen.log_segments"));
}

TEST_F(DedupIndex, FindsDuplicatesInEveryRunAndAboveThem) {
    configure("q", R"({"dedupWindowSeconds": 10})");
    fill(1'000);
    EXPECT_EQ(append(0, 1), "duplicate {0}");
    clock(8);
    fill(1'000);
    EXPECT_EQ(append(999, 2), "duplicate {999,1000}");
    clock(11);
    fill(1'000);
    EXPECT_EQ(append(1'000, 1), "duplicate {1000}");
    fill(100);
    EXPECT_EQ(runs(), "[0,2000) [2000,3000)");
    EXPECT_EQ(append(1'999, 2), "duplicate {1999,2000}");
    EXPECT_EQ(append(2'999, 2), "duplicate {2999,3000}");
    EXPECT_EQ(append(999, 1), "queued") << "indexed, but older than the window";
}

TEST_F(DedupIndex, ALargeBacklogIsIndexedOutsideTheSharedFlush) {
    fill(10'000);
    EXPECT_EQ(append(next, 1, false), "deferred");
    EXPECT_EQ(runs(), "");
    EXPECT_EQ(append(next, 1, true), "queued");
    EXPECT_EQ(append(next, 1, false), "duplicate {10000}");
}

TEST_F(DedupIndex, ACacheWithRoomLoadsOnlyWhatIsNotIndexed) {
    fill(2'000);
    append(0, 1);
    fill(100);
    const auto rows = sql.query(call(5, 1, "{}", "-1", false));
    EXPECT_EQ(rows.get(0, 0), "duplicate {5}");
    EXPECT_EQ(rows.integer(0, 1), 100);
}

TEST_F(DedupIndex, ThePurgeDeletesExpiredRunsInBatchesAndAWiderWindowIndexesThemAgain) {
    configure("q", R"({"dedupWindowSeconds": 10})");
    fill(1'000);
    append(0, 1);
    clock(10);
    EXPECT_EQ(purge(100), 0);
    clock(11);
    fill(500);
    append(1'000, 1);
    EXPECT_GE(purge(100), 10);
    EXPECT_EQ(runs(), "[1000,1500)");
    EXPECT_EQ(entries(), 500);

    configure("q", R"({"dedupWindowSeconds": 100})");
    EXPECT_EQ(append(7, 1), "duplicate {7}");
    EXPECT_EQ(runs(), "[0,1000) [1000,1500)");
}

TEST_F(DedupIndex, APartlyPurgedRunIsNotTrusted) {
    configure("q", R"({"dedupWindowSeconds": 10})");
    fill(1'000);
    append(0, 1);
    clock(11);
    sql.script("select queen.log_purge_dedup_index_v1(900) from generate_series(1, 2)");
    ASSERT_EQ(entries(), 100);
    configure("q", R"({"dedupWindowSeconds": 100})");
    EXPECT_EQ(append(0, 5), "duplicate {0,1,2,3,4}");
}

TEST_F(DedupIndex, ThePurgeDeletesTheRunsOfADeletedQueue) {
    fill(1'000);
    append(0, 1);
    sql.query("select queen.delete_queue_v1($1, 'q')", {kTenant});
    purge(20'000);
    EXPECT_EQ(runs(), "");
    EXPECT_EQ(entries(), 0);
}

} // namespace
} // namespace queen::test
