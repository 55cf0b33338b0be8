// The functions of sql/compat, which only earlier brokers call.
#include "sql/sql_fixture.hpp"

namespace queen::test {
namespace {

class AckAt : public SqlTest {
protected:
    /// "ok acked released covered" or the error.
    std::string at(std::int64_t upto, const std::string& worker = "w", bool ok = true) {
        return sql.one("select case when (a ->> 'ok')::bool then concat_ws(' ', a ->> 'acked', "
                       "a ->> 'leaseReleased', a ->> 'covered') else a ->> 'error' end from "
                       "queen.log_ack_at_v1($1, 'g', $2, $3, $4) a",
                       {pid(), worker, upto, ok});
    }
};

TEST_F(AckAt, ReachingTheEndOfTheBatchReleasesTheLease) {
    push("q", "p", {"a", "b", "c"});
    pop({.budget = 2});
    EXPECT_EQ(at(1), "2 true true");
    EXPECT_EQ(cursor("concat_ws(',', committed, worker_id, batch_end, attempt_count, "
                     "batch_retry_count, total_consumed)"),
              "1,0,0,2");
}

TEST_F(AckAt, LessMovesTheCursorAndKeepsTheLease) {
    push("q", "p", {"a", "b", "c"});
    pop({});
    EXPECT_EQ(at(0), "1 false false");
    EXPECT_EQ(cursor("concat_ws(',', committed, worker_id, batch_end)"), "0,w,2");
    EXPECT_EQ(pop({.worker = "w2"}), "");
    EXPECT_EQ(at(0), "0 false false");
    EXPECT_EQ(at(2), "2 true true");
}

TEST_F(AckAt, ANegativeAckGivesTheWholeBatchBack) {
    push("q", "p", {"a", "b"});
    pop({});
    EXPECT_EQ(at(1, "w", false), "0 true false");
    EXPECT_EQ(pop({}), "0+0*2");
    EXPECT_EQ(cursor("batch_retry_count || ',' || attempt_count"), "0,2");
}

TEST_F(AckAt, RefusalsAreTold) {
    push("q", "p", {"a", "b"});
    EXPECT_EQ(at(0), "consumer not found");
    pop({.budget = 1, .lease = 10});
    EXPECT_EQ(at(0, "other"), "invalid or expired lease");
    EXPECT_EQ(at(1), "position beyond leased batch");
    clock(10);
    EXPECT_EQ(at(0), "invalid or expired lease");
    EXPECT_EQ(at(0, ""), "1 true true"); // without a worker nothing is checked
    EXPECT_EQ(at(0, ""), "no leased batch");
    EXPECT_EQ(member(sql.one("select queen.log_ack_v1('q', 'nix', 'g', 'w', 0)"), "error"),
              "partition not found");
    EXPECT_EQ(member(sql.one("select queen.log_ack_v1('q', 'p', 'g', 'w', 0)"), "error"),
              "invalid or expired lease");
}

TEST_F(AckAt, ManyAtOnceAreAnsweredInInputOrder) {
    push("q", "p", {"a", "b"});
    push("q", "r", {"c"});
    pop({});
    pop({.partition = "r"});
    const std::string answer =
        sql.one("select queen.log_ack_multi_v1(array[$1, $2, $1, $3]::uuid[], "
                "array['g', 'g', 'g', 'g'], array[0, 0, 1, 0], array['w', 'w', 'w', 'w'], "
                "array[1, 1, 1, 1])",
                {pid("r"), pid("p"), "00000000-0000-0000-0000-000000000000"});
    EXPECT_EQ(sql.query("select coalesce(r ->> 'error', r ->> 'acked') from jsonb_array_elements("
                        "$1::jsonb -> 'results') with ordinality t (r, n) order by n",
                        {answer})
                  .column(0),
              "1 1 invalid or expired lease consumer not found");
    EXPECT_EQ(member(answer, "ok"), "true");
    EXPECT_EQ(sql.query("select concat_ws(',', r ->> 'queue', r ->> 'partition', r ->> 'covered') "
                        "from jsonb_array_elements($1::jsonb -> 'results') with ordinality t (r, "
                        "n) order by n limit 2",
                        {answer})
                  .column(0),
              "q,r,true q,p,false");
    EXPECT_EQ(sql.one("select queen.log_ack_multi_v1('{}', '{}', '{}', '{}', '{}')"),
              R"({"ok": true, "results": []})");
    EXPECT_THROW(sql.query("select queen.log_ack_multi_v1(array[$1]::uuid[], '{}', '{}', '{}', "
                           "'{}')",
                           {pid()}),
                 SqlError);
}

TEST_F(AckAt, ManyAtOnceAreRefusedToAnotherTenantAndForABatchThatWasBegun) {
    push("q", "p", {"a", "b", "c"});
    push("q", "r", {"a", "b"});
    pop({.budget = 1, .auto_ack = true});
    pop({});
    pop({.partition = "r"});
    const auto multi = [&](const std::string& tenant, const std::vector<std::int64_t>& firsts) {
        return sql
            .query("select coalesce(r ->> 'error', r ->> 'acked') from jsonb_array_elements("
                   "queen.log_ack_multi_v1(array[$1, $2]::uuid[], array['g', 'g'], array[2, 1], "
                   "array['w', 'w'], array[0, 0], $3, $4) -> 'results') with ordinality t (r, n) "
                   "order by n",
                   {pid(), pid("r"), tenant, firsts})
            .column(0);
    };
    EXPECT_EQ(multi("00000000-0000-0000-0000-000000000002", {1, 0}),
              "partition not owned by tenant partition not owned by tenant");
    ack({{"b", "completed"}});
    EXPECT_EQ(multi(std::string(kTenant), {1, 0}), "batch was begun 2");
    EXPECT_EQ(cursor("concat_ws(',', committed, worker_id, total_consumed)"), "1,w,2");
    EXPECT_EQ(multi(std::string(kTenant), {2, 0}), "1 invalid or expired lease");
}

class OldPop : public SqlTest {};

TEST_F(OldPop, TheBinaryTwinCarriesMetaAndBlobsInOrder) {
    push("q", "p", {"a", "b"});
    push("q", "p", {"c"});
    configure("q", R"({"mode": "merge", "windowBuffer": 3, "delayedProcessing": 2,)"
                   R"( "minPopWaitTime": 7})");
    clock(3);
    const SqlRows rows = sql.query("select meta - 'partitions', (meta -> 'partitions' -> "
                                   "0) - 'segments' - 'partitionId', blobs from "
                                   "queen.log_pop_specific_bin_v1('q', 'p', 'g', 9, 30, 'w')");
    EXPECT_EQ(rows.get(0, 0), R"({"delay": 2, "seeded": false, "window": 3, "minWait": 7})");
    EXPECT_EQ(rows.get(0, 1),
              R"({"lastOff": 2, "batchEnd": 2, "partition": "p", "leaseLeftMs": 30000, )"
              R"("deliveryAttempt": 1})");
    EXPECT_EQ(rows.get(0, 2), R"({"\\x61","\\x63"})");
}

TEST_F(OldPop, AutoAckHasNoLeaseInItsMeta) {
    push("q", "p", {"a"});
    EXPECT_EQ(sql.one("select (meta -> 'partitions' -> 0) ? 'leaseLeftMs' from "
                      "queen.log_pop_specific_bin_v1('q', 'p', 'g', 9, 30, 'w', true)"),
              "f");
}

TEST_F(OldPop, MetaBlobsAndVerdictsAgree) {
    push("q", "a", {"1", "2"});
    push("q", "b", {"3"});
    push("q", "b", {"4"});
    const SqlRows rows = sql.query(
        "select (select string_agg(p ->> 'partition' || (p ->> 'batchEnd') || (p ->> 'lastOff'), "
        "' ') from jsonb_array_elements(meta -> 'partitions') p), blobs, meta -> 'seeded', "
        "(select string_agg((s ->> 'p') || (s ->> 'lastOff') || ((s ->> 'id') is not null), ' ') "
        "from jsonb_array_elements(states) s) from "
        "queen.log_pop_list_v1('q', 'g', '{b,a}', 3, 0, 'w')");
    EXPECT_EQ(rows.get(0, 0), "b11 a01");
    EXPECT_EQ(rows.get(0, 1), R"({"\\x33","\\x34","\\x31"})");
    EXPECT_EQ(rows.get(0, 2), "false"); // nobody registered the group
    EXPECT_EQ(rows.get(0, 3), "b1true a1true");
    wildcard({});
    EXPECT_EQ(sql.one("select meta -> 'seeded' from queen.log_pop_list_v1('q', 'g', '{a}', 1, 0, "
                      "'w')"),
              "true");
}

TEST_F(OldPop, EveryShapeOfPopReturnsItsBatch) {
    push("n.q", "p", {"a", "b"});
    EXPECT_EQ(
        sql.one("select r_take || ' ' || r_blob from queen.log_pop_v1('n.q', 'p', 'g', 5, 0, 'w')"),
        "2 \\x61");
    EXPECT_EQ(sql.one("select meta #>> '{partitions,0,leaseLeftMs}' from "
                      "queen.log_pop_wildcard_bin_v1('n.q', 'h', 9, 5, 'w')"),
              "5000");
    EXPECT_EQ(sql.one("select meta from queen.log_pop_wildcard_bin_v1('n.q', 'h', 9, 5, 'w')"),
              R"({"delay": 0, "seeded": true, "window": 0, "minWait": 0, "partitions": []})");
    EXPECT_EQ(
        sql.one("select concat_ws(' ', meta #>> '{partitions,0,queue}', meta -> 'conflation') from "
                "queen.log_pop_discover_bin_v1('n', '', 'i', 9, 0, 'w', p_conflate => true)"),
        "n.q true");
    EXPECT_EQ(member(sql.one("select queen.log_ack_at_v1($1, 'i', 'w', 1)", {pid("p", "n.q")}),
                     "conflated"),
              "1");
}

class OldMaintenance : public SqlTest {};

TEST_F(OldMaintenance, AReseedPageEndsWithARowWithoutAName) {
    push("q", "a", {"1"});
    push("q", "b", {"1"});
    for (const std::string call :
         {"log_hotlist_reseed_v1('q', 'g', null, 1)",
          "log_hotlist_reseed_window_v1('q', 'g', null, null, 1, 600000)"}) {
        EXPECT_EQ(sql.query("select name is null from queen." + call).column(0), "f t") << call;
    }
}

TEST_F(OldMaintenance, TheHistoryPurgeAlsoPurgesLeases) {
    sql.script("insert into queen.log_leases values ('w', gen_random_uuid(), 'g')");
    sql.script("select queen.log_history_purge_step_v1(now(), 1)");
    EXPECT_EQ(sql.integer("select count(*) from queen.log_leases"), 0);
}

class WindowHashes : public SqlTest {
protected:
    /// The pages of window_hashes as "base-end" each.
    std::string page(std::int64_t edge, bool downwards, int bytes) {
        return sql
            .query("select base_offset || '-' || end_offset from "
                   "queen.log_window_hashes_v1($1, $2, $3, $4)",
                   {pid(), edge, downwards, bytes})
            .column(0);
    }
    void push_at(double seconds, const std::vector<std::string>& ids) {
        clock(seconds);
        push("q", "p", ids);
    }
};

TEST_F(WindowHashes, PagesReachFromTheTopToTheStartOfTheWindow) {
    configure("q", R"({"dedupWindowSeconds": 10})");
    push_at(0, {"a"});
    push_at(5, {"b", "c"});
    push_at(6, {"d"});
    push_at(7, {"e", "f"});
    clock(15);
    EXPECT_EQ(page(5, true, 1000), "4-5 3-3 1-2") << "5 s is the edge, 0 s is outside";
    EXPECT_EQ(page(4, true, 1000), "4-5 3-3 1-2") << "begins with the row that holds the offset";
    EXPECT_EQ(page(4, true, 17), "4-5 3-3 1-2") << "ends with the row that fills it";
    EXPECT_EQ(page(4, true, 16), "4-5 3-3") << "the first row does not count";
    EXPECT_EQ(page(1, true, 1000), "1-2");
    EXPECT_EQ(page(0, true, 1000), "");
    EXPECT_EQ(page(0, false, 1000), "0-0 1-2 3-3 4-5");
    EXPECT_EQ(page(2, false, 16), "1-2 3-3");
    EXPECT_EQ(page(5, false, 16), "4-5");
    EXPECT_EQ(sql.one("select hashes from queen.log_window_hashes_v1($1, 2, true, 1)", {pid()}),
              "\\x" + hash_hex("b") + hash_hex("c"));
    EXPECT_EQ(
        sql.query("select * from queen.log_window_hashes_v1(gen_random_uuid(), 9, true, 9)").size(),
        0u);
}

} // namespace
} // namespace queen::test
