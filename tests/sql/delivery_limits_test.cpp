// maxDeliveries, back-off, replays for one group, pause and purge, in every ack mode.
#include "sql/deliveries_fixture.hpp"

namespace queen::test {
namespace {

class EveryMode : public DeliveryTest, public ::testing::WithParamInterface<const char*> {
protected:
    EveryMode() { configure("q", GetParam()); }

    std::int64_t hidden_ms() {
        EXPECT_EQ(take({.workers = {"probe"}}).find('#'), std::string::npos);
        return sql.integer("select (extract(epoch from visible_at - queen._clock()) * 1000)::int "
                           "from queen.log_deliveries_v1($1, $2, 'g', '{0}')",
                           {kTenant, pid()});
    }
    void pause(bool paused) {
        sql.query("select queen.pause_queue_v1($1, 'q', $2)", {kTenant, paused});
    }
    /// Dead-letters a message of group g, and replays it to g alone.
    void replay_to_group(std::int64_t offset) {
        ASSERT_EQ(settle({.offset = offset, .status = "dlq"}), "filed");
        ASSERT_EQ(sql.one("select m.result from queen.log_dlq d, queen.log_dlq_move_v5("
                          "array[(d.id, 1, 0)::queen.replayed_frame], "
                          "array[tests.segment('q', 'p', $1)], true, null) m",
                          {hash("dlq:" + std::to_string(offset))}),
                  "moved");
    }
};

INSTANTIATE_TEST_SUITE_P(Deliveries, EveryMode,
                         ::testing::Values("{}", R"({"ackMode": "individual"})",
                                           R"({"ordering": "none"})"));

TEST_P(EveryMode, ExpiredLeasesCountTowardsMaxDeliveries) {
    configure("q", R"({"maxDeliveries": 2})");
    fill(0, 1);
    EXPECT_EQ(take({.lease = 1}), "w:0-0#1");
    clock(2);
    EXPECT_EQ(take({.lease = 1}), "w:0-0#2");
    clock(4);
    EXPECT_EQ(take({.workers = {"x"}}), "x:0-0#2!");
    EXPECT_EQ(settle({.offset = 0, .status = "dlq", .worker = "x"}), "filed");
    EXPECT_EQ(take({}), "w:empty");
}

TEST_P(EveryMode, AFailureOfTheLastDeliveryIsFinal) {
    configure("q", R"({"maxDeliveries": 2, "retryLimit": 9})");
    fill(0, 1);
    take({});
    EXPECT_EQ(settle({.offset = 0, .status = "failed"}), "applied");
    take({});
    EXPECT_EQ(settle({.offset = 0, .status = "failed"}), "filed");
    EXPECT_EQ(sql.one("select error from queen.log_dlq"), "oops");
}

TEST_P(EveryMode, TheRetryDelayGrowsUpToItsMaximum) {
    configure("q", R"({"retryDelay": 1000, "retryBackoff": 3, "retryDelayMax": 5000})");
    fill(0, 1);
    double now = 0;
    for (const int full : {1000, 3000, 5000}) {
        take({});
        ASSERT_EQ(settle({.offset = 0, .status = "failed"}), "applied");
        const auto delay = hidden_ms();
        EXPECT_LE(delay, full);
        EXPECT_GE(delay, full * 4 / 5);
        clock(now += 10);
    }
}

TEST_P(EveryMode, ANackChoosesItsDelay) {
    configure("q", R"({"retryDelay": 1000})");
    fill(0, 1);
    take({});
    settle({.offset = 0, .status = "retry", .delay = 7000});
    EXPECT_EQ(hidden_ms(), 7000);
    clock(8);
    take({});
    settle({.offset = 0, .status = "failed", .delay = 0});
    EXPECT_EQ(take({}), "w:0-0#3");
}

TEST_P(EveryMode, AReplayToTheGroupReachesNoOtherGroup) {
    fill(0, 2);
    take({.messages = 1});
    replay_to_group(0); // offset 2
    fill(3, 1);
    take({.messages = 1});
    replay_to_group(1); // offset 4
    EXPECT_EQ(take({}), "w:2-4#1");
    std::string other;
    for (int i = 0; i < 3; ++i) {
        const auto rows = take({.group = "other", .auto_ack = true});
        other += rows == "w:empty" ? "" : rows + " ";
    }
    EXPECT_EQ(other, "w:0-1#1 w:3-3#1 ");
    EXPECT_EQ(cursor("committed", "p", "other"), "4");
}

TEST_P(EveryMode, APausedQueueDeliversNothingAndStillTakesAcks) {
    fill(0, 2);
    wildcard({.group = "registered", .budget = 1, .auto_ack = true});
    take({.messages = 1});
    pause(true);
    EXPECT_EQ(settle({.offset = 0}), "applied");
    EXPECT_EQ(take({}), "w:empty");
    EXPECT_FALSE(pending());
    EXPECT_FALSE(sql.yes("select queen.log_has_pending_v1('q', 'registered')"));
    EXPECT_EQ(depth(), "1/0/0/0");
    pause(false);
    EXPECT_EQ(sql.one("select consumer_group from queen.hotlist_repairs where reason = 'resumed'"),
              "registered");
    EXPECT_EQ(take({}), "w:1-1#1");
}

TEST_P(EveryMode, APurgeRemovesLeasedMessagesTooAndKeepsTheGroups) {
    for (int i = 0; i < 5; ++i) {
        fill(i, 1);
        fill(i, 1, "other");
    }
    take({.messages = 2});
    EXPECT_EQ(purge(2), 10);
    EXPECT_EQ(sql.integer("select count(*) from queen.log_segments"), 0);
    EXPECT_EQ(unfinished(), "");
    EXPECT_EQ(settle({.offset = 1}), "noop");
    fill(5, 1);
    EXPECT_EQ(take({.workers = {"x"}}), "x:5-5#1");
    EXPECT_EQ(take({.group = "late"}), "w:5-5#1");
}

TEST_F(DeliveryTest, AFailedCumulativeBatchComesBackOneMessageAtATime) {
    configure("q", R"({"maxDeliveries": 2})");
    fill(0, 6);
    EXPECT_EQ(take({.messages = 3, .lease = 1}), "w:0-2#1");
    clock(2);
    EXPECT_EQ(take({}), "w:0-0#2");
    settle({.offset = 0});
    EXPECT_EQ(take({.lease = 1}), "w:1-1#2");
    clock(4);
    EXPECT_EQ(take({}), "w:1-1#2!");
    settle({.offset = 1, .status = "dlq"});
    EXPECT_EQ(take({}), "w:2-2#2");
    settle({.offset = 2});
    EXPECT_EQ(take({}), "w:3-5#1");
}

TEST_F(DeliveryTest, AConflatingGroupGetsItsOwnNewestMessage) {
    fill(0, 3);
    sql.script("update queen.queues set has_group_segments = true");
    fill(3, 1);
    sql.script("update queen.log_segments set only_group = 'other' where base_offset = 3");
    sql.query("select queen._join_queue($1, 'q', 'g', 'all', '', true)", {kTenant});
    EXPECT_EQ(take({}), "w:2-2#1");
    settle({.offset = 2});
    EXPECT_EQ(take({}), "w:empty");
    EXPECT_EQ(cursor("committed"), "3");
}

} // namespace
} // namespace queen::test
