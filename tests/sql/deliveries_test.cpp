// Per-message delivery: ackMode individual and ordering none.
#include "sql/deliveries_fixture.hpp"

namespace queen::test {
namespace {

constexpr const char* kLost = "invalid or expired lease";

class Individual : public DeliveryTest {
protected:
    Individual() { configure("q", R"({"ackMode": "individual"})"); }
};

class Unordered : public DeliveryTest {
protected:
    Unordered() { configure("q", R"({"ordering": "none"})"); }

    std::int64_t expire(double before) {
        return sql.integer("select messages from queen.log_retention_step_v1($1, timestamptz "
                           "'2030-01-01 00:00:00+00' + $2::interval, null, 100)",
                           {pid(), std::to_string(before) + " s"});
    }
    std::string transaction(const std::string& own_lease, const Strings& required) {
        return sql.one(R"(select (acks[1]).result.completed from queen.log_transaction_v3($1, '{}',
            array[queen._new_ack($1, $3, 'g', $4, 'completed', 0, $5)], $2, '{}', false, '{}', '{}'))",
                       {kTenant, required, pid(), own_lease, hash("m1")});
    }
};

TEST_F(Individual, AnAckCompletesOnlyItsMessage) {
    fill(0, 4);
    EXPECT_EQ(take({.messages = 3}), "w:0-2#1");
    EXPECT_EQ(settle({.offset = 2}), "applied");
    EXPECT_EQ(settle({.offset = 0, .status = "failed", .by_id = true}), "applied");
    EXPECT_EQ(take({.workers = {"x"}}), "x:0-0#2");
    EXPECT_EQ(settle({.offset = 0, .worker = "x"}), "applied");
    EXPECT_EQ(take({.workers = {"y"}}), "y:leased(60000)");
    EXPECT_FALSE(pending());
    EXPECT_EQ(settle({.offset = 1}), "applied");
    EXPECT_EQ(cursor("committed"), "2");
    EXPECT_EQ(take({.workers = {"y", "z"}}), "y:3-3#1 z:leased(60000)");
}

TEST_F(Individual, DeliveryStopsAtTheFirstHiddenMessage) {
    fill(0, 4);
    take({.messages = 3, .lease = 10});
    EXPECT_EQ(settle({.offset = 1, .status = "extend", .delay = 30'000}), "applied");
    clock(11);
    EXPECT_EQ(settle({.offset = 2}), "lost") << "its lease has ended";
    EXPECT_EQ(take({.workers = {"x"}}), "x:0-0#2");
    EXPECT_EQ(settle({.offset = 0, .worker = "x"}), "applied");
    EXPECT_EQ(take({.workers = {"x"}}), "x:leased(19000)");
    clock(31);
    EXPECT_EQ(take({.workers = {"y"}}), "y:1-2#2 y:3-3#1");
}

TEST_F(Individual, APopFillsItsBatchFromSeveralPartitions) {
    fill(0, 2, "a");
    fill(0, 5, "c");
    fill(0, 5, "d");
    EXPECT_EQ(take({.messages = 4, .partitions = {"a", "b", "c", "d"}}), "w:0-1#1 w:empty w:0-1#1");
}

TEST_F(Individual, AnAckWithoutALeaseDoesNotSkipUndeliveredMessages) {
    fill(0, 3);
    take({.messages = 1});
    EXPECT_EQ(settle({.offset = 0, .worker = "", .by_id = true}), "applied");
    EXPECT_EQ(settle({.offset = 2, .worker = ""}), "stale");
    EXPECT_EQ(take({}), "w:1-2#1");
}

TEST_F(Unordered, PopsOfOneStatementShareAPartition) {
    fill(0, 3);
    fill(3, 2);
    EXPECT_EQ(take({.workers = {"a", "b", "c", "d"}, .messages = 2}),
              "a:0-1#1 b:2-3#1 c:4-4#1 d:hidden(60000)");
    EXPECT_FALSE(pending());
    fill(5, 1);
    EXPECT_TRUE(pending());
    EXPECT_EQ(depth(), "1/5/1/0");
    EXPECT_EQ(settle({.offset = 3, .worker = "a"}), "lost");
    EXPECT_EQ(settle({.offset = 3, .worker = "b"}), "applied");
    EXPECT_EQ(settle({.offset = 2, .status = "retry", .worker = "b", .delay = 500}), "applied");
    EXPECT_EQ(depth(), "2/3/1/1");
    EXPECT_EQ(depth(nullptr), "2/3/1/1");
    EXPECT_EQ(sql.one("select queen.get_consumer_groups_v4() #>> '{0,totalLag}'"), "5");
}

TEST_F(Unordered, ALeaseLastsUntilTheMessageIsDeliveredAgain) {
    fill(0, 2);
    take({.lease = 1});
    clock(2);
    EXPECT_EQ(settle({.offset = 0}), "applied");
    EXPECT_EQ(take({.workers = {"x"}}), "x:1-1#2");
    EXPECT_EQ(settle({.offset = 1, .by_id = true}), kLost);
    EXPECT_EQ(settle({.offset = 0, .by_id = true}), "noop");
    EXPECT_EQ(sql.one("select concat_ws('/', attempts, expiries, leased, extract(second from "
                      "first_at)::int) from queen.log_deliveries_v1($1, $2, 'g', '{0,1}')",
                      {kTenant, pid()}),
              "2/1/t/0");
}

TEST_F(Unordered, ALeaseHoldsNoIdTwice) {
    configure("q", R"({"dedupWindowSeconds": 0})");
    push("q", "p", {"m0", "m1"});
    push("q", "p", {"m0"});
    EXPECT_EQ(take({.workers = {"a", "b"}}), "a:0-1#1 b:2-2#1");
    EXPECT_EQ(settle({.offset = 0, .worker = "b", .by_id = true}), "applied");
    EXPECT_EQ(settle({.offset = 0, .worker = "b", .by_id = true}), kLost);
    EXPECT_EQ(unfinished(), "0 1");
    EXPECT_EQ(settle({.offset = 1, .worker = "a"}), "applied");
}

TEST_F(Unordered, AutoAckLeavesNothingUnfinished) {
    fill(0, 3);
    take({.messages = 1, .lease = 1});
    clock(2);
    EXPECT_EQ(take({.auto_ack = true}), "w:0-0#2 w:1-2#1");
    EXPECT_EQ(unfinished(), "");
    EXPECT_EQ(cursor("committed || '/' || total_consumed"), "2/3");
}

TEST_F(Unordered, APopStaysWithinItsBytes) {
    for (int i = 0; i < 4; ++i) {
        fill(i, 1); // each blob has two bytes
    }
    EXPECT_EQ(take({.workers = {"a", "b"}, .bytes = 5}), "a:0-1#1 b:2-3#1");
}

TEST_F(Unordered, TheQueuesDelayHoldsNewMessagesBack) {
    configure("q", R"({"delayedProcessing": 10})");
    fill(0, 1);
    EXPECT_EQ(take({}), "w:empty");
    clock(11);
    fill(1, 1);
    EXPECT_EQ(take({}), "w:0-0#1");
    EXPECT_EQ(take({}), "w:hidden(1000)");
    EXPECT_EQ(depth(), "1/1/0/1");
}

TEST_F(Unordered, AWholeLeaseIsRenewedOrReleased) {
    fill(0, 2);
    take({.lease = 10});
    EXPECT_EQ(sql.one("select tests.renew_lease('w', 100) ->> 'renewed'"), "1");
    clock(50);
    EXPECT_EQ(take({.workers = {"x"}}), "x:hidden(50000)");
    EXPECT_TRUE(sql.yes("select tests.release_undelivered($1, 'g', 'w')", {pid()}));
    EXPECT_EQ(take({.workers = {"x"}}), "x:0-1#1");
}

TEST_F(Unordered, ATransactionAcknowledgesAMessageOnce) {
    fill(0, 3);
    take({.workers = {"a", "b", "c"}, .messages = 1});
    EXPECT_THROW(transaction("", {"a"}), SqlError);
    EXPECT_EQ(transaction("", {"a", "b"}), "1");
    EXPECT_THROW(transaction("b", {}), SqlError);
    EXPECT_EQ(unfinished(), "0 2");
}

TEST_F(Unordered, AnotherTenantChangesNothing) {
    fill(0, 1);
    take({});
    EXPECT_EQ(sql.query(R"(select error from gen_random_uuid() t, queen.log_ack_v3(
                               array(select queen._new_ack(t, $1, 'g', 'w', 'completed', n, p_offset => 0)
                                     from generate_series(1, 2) n), false, '{}', false))",
                        {pid()})
                  .column(0),
              "partition not owned by tenant partition not owned by tenant");
    EXPECT_EQ(unfinished(), "0");
}

TEST_F(Unordered, AClaimNeverWaitsForALockButAScanDoes) {
    fill(0, 3);
    sql.query("select queen.log_subscribe_v1($1, 'q', '', '', '', 'g', 'all', null)", {kTenant});
    take({.messages = 1});
    auto first = connect();
    auto second = connect();
    first.script("begin");
    first.query(claim_query(), arguments({.workers = {"a"}, .messages = 1}));
    EXPECT_EQ(take({}), "w:locked(20)");
    // Without the timeout, the outcome does not depend on how fast the test commits.
    sql.script("alter function queen._await_cursors reset lock_timeout");
    second.send(
        "select (claim).batch_start from tests.claim_queue('q', 'g', 9, 60, 'b') where attempt > 0",
        {});
    await_lock(second);
    first.script("commit");
    EXPECT_EQ(second.finish().column(0), "2");
    sql.script("alter function queen._await_cursors set lock_timeout = '100ms'");
}

TEST_F(Unordered, ABatchIsOneRowUntilAMessageIsTreatedDifferently) {
    const auto runs = [&] {
        return sql.query("select offsets from queen.log_runs order by last_offset").column(0);
    };
    fill(0, 10);
    take({});
    settle_together({{.offset = 7}, {.offset = 2}, {.offset = 9, .by_id = true}});
    EXPECT_EQ(runs(), "{[0,2),[3,7),[8,9)}");
    settle_together({{.offset = 4, .status = "retry"}, {.offset = 5, .status = "retry"}});
    EXPECT_EQ(runs(), "{[0,2),[3,4)} {[4,6)} {[6,7),[8,9)}");
    EXPECT_EQ(take({.workers = {"x"}}), "x:4-5#2");
}

TEST_F(Unordered, AnAckByIdWithoutALeaseReadsLittleWhateverIsInFlight) {
    sql.query("select count(tests.push_one('q', 'p', 1, decode(md5(n::text), 'hex'), -2, 'x')) "
              "from generate_series(1, 4000) n");
    fill(4000, 3);
    take({.messages = 5000});
    const auto buffers = [&](int offset) {
        const char* read = "select sum(pg_stat_get_xact_tuples_fetched(oid)) from pg_class where "
                           "relname like 'log_segments%'";
        sql.script("begin");
        const auto before = sql.integer(read);
        EXPECT_EQ(settle({.offset = offset, .worker = "", .by_id = true}), "applied");
        const auto used = sql.integer(read) - before;
        sql.script("commit");
        return used;
    };
    EXPECT_GT(buffers(4000), 4000) << "it indexes them";
    EXPECT_LT(buffers(4002), 50);
}

TEST_F(Unordered, AnOldSnapshotDoesNotMakeLaterPopsDearer) {
    fill(0, 3000);
    auto holder = connect();
    holder.script("begin isolation level repeatable read; select count(*) from queen.queues");
    take({.workers = {"stuck"}, .messages = 1, .lease = 3600});
    // Index entries are not counted when they are dead, but the buffers that hold their rows are.
    const auto buffers = [&](int offset) {
        sql.script("begin");
        const char* read = "select sum(pg_stat_get_xact_blocks_fetched(oid)) from pg_class "
                           "where relname like 'log_runs%'";
        const auto before = sql.integer(read);
        const auto lease = std::to_string(offset);
        take({.workers = {lease}, .messages = 1, .lease = 1});
        EXPECT_EQ(settle({.offset = offset, .worker = lease}), "applied");
        const auto used = sql.integer(read) - before;
        sql.script("commit");
        return used;
    };
    buffers(1);
    for (int round = 1; round <= 5; ++round) {
        take({.messages = 500, .lease = 1});
        sql.query(R"(select count(*) from queen.log_ack_v3(
            array(select queen._new_ack($1, $2, 'g', 'w', 'completed', p_offset => "offset")
                  from tests.deliveries() where lease = 'w'), true, '{}', false))",
                  {kTenant, pid()});
        clock(2.0 * round);
    }
    buffers(2502);
    EXPECT_LT(buffers(2503), 150) << "2,500 finished rows are still stored";
}

TEST_F(Unordered, RetentionSparesLeasedMessagesAndExpiresTheRest) {
    for (int i = 0; i < 4; ++i) {
        fill(i, 1);
    }
    take({.messages = 2});
    settle({.offset = 0, .status = "retry", .delay = 900'000});
    clock(10);
    fill(4, 1);
    EXPECT_EQ(expire(5), 1);
    EXPECT_EQ(unfinished(), "1");
    EXPECT_EQ(take({.workers = {"x"}}), "x:4-4#1");
    EXPECT_EQ(settle({.offset = 1}), "applied");
    EXPECT_EQ(expire(5), 3);
}

TEST_F(Unordered, CompletedRetentionFreesFinishedMessagesBehindAnUnfinishedOne) {
    const auto step = [&] {
        return sql.one("select messages || '/' || bytes from queen.log_retention_step_v1($1, null, "
                       "'infinity', 9)",
                       {pid()});
    };
    const auto has_work = [&] {
        return sql.yes("select has from queen._has_finished($1, 'infinity')", {pid()});
    };
    const auto needs_its_own_step = [&] {
        return sql.yes("select finished = '{}' from "
                       "queen.log_shared_retention_step_v1(array[$1::uuid], 'infinity', 9)",
                       {pid()});
    };
    const auto fetched = [&](int offset) {
        return sql.one("select bases from queen.log_fetch_v1($1, '{q}', '{p}', array[$2::bigint], "
                       "'{999}', 999)",
                       {kTenant, offset});
    };
    for (int i = 0; i < 5; ++i) {
        fill(i, 1); // each blob has two bytes
    }
    take({});
    EXPECT_FALSE(has_work());
    settle_together({{.offset = 0}, {.offset = 2}, {.offset = 4}});
    EXPECT_TRUE(has_work());
    sql.script("begin");
    EXPECT_TRUE(needs_its_own_step());
    sql.script("rollback");
    EXPECT_EQ(step(), "1/6");
    EXPECT_FALSE(has_work());
    EXPECT_FALSE(needs_its_own_step());
    EXPECT_EQ(step(), "0/0");
    EXPECT_EQ(sql.integer("select stored_bytes from queen.log_partitions"), 4);
    EXPECT_EQ(fetched(1), "{1,3,5}");
    EXPECT_EQ(push("q", "p", {"m2"}), "duplicate 0:2");

    EXPECT_EQ(take({.group = "late"}), "w:1-1#1 w:3-3#1");
    sql.query("select queen.log_seek_consumer_group_v1('g', 'q', false, 'epoch')");
    configure("q", R"({"ordering": "partition", "ackMode": "cumulative"})");
    EXPECT_EQ(take({.auto_ack = true}), "w:1-1#1");
    EXPECT_EQ(take({.auto_ack = true}), "w:3-3#1");
    EXPECT_EQ(take({}), "w:empty");
}

TEST_F(Unordered, LagCountsOnlyWhatCouldRun) {
    const auto lag = [&] {
        return sql.one(
            "select coalesce(queen._seconds_since(oldest_at, queen._clock()), 0) from "
            "queen._cursor_figures(array(select id from queen.queues), 'g', 'g', queen._clock())");
    };
    fill(0, 2);
    take({});
    settle_together({{.offset = 0, .status = "failed", .delay = 3'600'000}, {.offset = 1}});
    clock(1000);
    EXPECT_EQ(lag(), "0");
    fill(2, 1);
    clock(1007);
    EXPECT_EQ(lag(), "7");
    take({.auto_ack = true});
    clock(3605);
    EXPECT_EQ(lag(), "5");
}

TEST_F(Unordered, ASeekOrADeletionForgetsTheDeliveries) {
    fill(0, 2);
    take({});
    sql.query("select queen.log_seek_consumer_group_v1('g', 'q', false, 'epoch')");
    EXPECT_EQ(settle({.offset = 0}), kLost);
    EXPECT_EQ(take({}), "w:0-1#1");
    sql.query("select queen._set_position($1, 'g', 1, null)", {pid()});
    EXPECT_EQ(take({}), "w:1-1#1");
    sql.query("select queen.log_delete_consumer_group_v1('g')");
    EXPECT_EQ(unfinished(), "");
    EXPECT_EQ(take({}), "w:0-1#1");
    sql.query("select queen.delete_queue_v1($1, 'q')", {kTenant});
    EXPECT_EQ(unfinished(), "");
}

TEST_F(Unordered, SkippingASegmentLeavesTheOtherMessages) {
    fill(0, 1);
    fill(1, 3);
    fill(4, 1);
    take({.messages = 2});
    EXPECT_EQ(sql.integer("select queen.skip_segment_v1($1, 1)", {pid()}), 1);
    EXPECT_EQ(take({}), "w:4-4#1");
    EXPECT_EQ(unfinished(), "0 4");
}

TEST_F(DeliveryTest, AChangeOfModeWaitsForWhatWasDelivered) {
    fill(0, 6);
    EXPECT_EQ(take({.messages = 2}), "w:0-1#1");
    configure("q", R"({"ordering": "none"})");
    EXPECT_EQ(take({.workers = {"x"}}), "x:leased(60000)");
    EXPECT_EQ(settle({.offset = 1}), "applied");
    EXPECT_EQ(take({.workers = {"a", "b"}, .messages = 1}), "a:2-2#1 b:3-3#1");
    configure("q", R"({"ordering": "partition", "ackMode": "cumulative"})");
    EXPECT_EQ(settle({.offset = 3, .worker = "b"}), "applied");
    EXPECT_EQ(take({}), "w:hidden(60000)");
    EXPECT_EQ(depth(), "2/1/0/0");
    clock(61);
    EXPECT_EQ(take({}), "w:2-2#2");
    EXPECT_EQ(settle({.offset = 2}), "applied");
    EXPECT_EQ(take({}), "w:4-5#1");
    EXPECT_EQ(cursor("batch_end"), "5");
}

TEST_F(DeliveryTest, TheDeliveryOptionsSurviveAReplacingConfigure) {
    const auto options = [&](const std::string& given) {
        return sql.one("select coalesce(r ->> 'error', concat_ws('/', o ->> 'ackMode', o ->> "
                       "'ordering', o -> 'maxDeliveries', o -> 'retryBackoff')) from "
                       "queen.configure_queue_v1('q', $1) r, jsonb_extract_path(r, 'options') o",
                       {given});
    };
    EXPECT_EQ(options("{}"), "cumulative/partition/0/1");
    EXPECT_EQ(options(R"({"ordering": "none", "maxDeliveries": 4, "retryBackoff": 1.5})"),
              "individual/none/4/1.5");
    EXPECT_EQ(options(R"({"leaseTime": 5})"), "individual/none/4/1.5");
    EXPECT_EQ(options(R"({"ackMode": "cumulative"})"),
              R"(ackMode "cumulative" needs ordering "partition")");
    EXPECT_EQ(options(R"({"ordering": "fifo"})"), R"(ordering must be "partition" or "none")");
    EXPECT_EQ(options(R"({"retryBackoff": 0.5})"), "retryBackoff must be between 1 and 100");
    EXPECT_EQ(options(R"({"redriveQueue": "q"})"), "redriveQueue must be another queue");
    EXPECT_EQ(options(R"({"ordering": null, "maxDeliveries": null})"),
              "individual/partition/0/1.5");
}

} // namespace
} // namespace queen::test
