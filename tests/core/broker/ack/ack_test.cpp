#include "broker/ack/cursor_acks.hpp"
#include "broker/ack/failed_messages.hpp"
#include "core/broker/ack/consumer_fixture.hpp"

#include <numeric>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::IsEmpty;

using AcksTest = ConsumerFixture;

TEST_F(AcksTest, SingleAcksOfManyConsumersShareStatements) {
    const auto batches = lease_many(10, 2);
    for (const int offset : {0, 1}) {
        std::vector<Acking> acks;
        acks.reserve(batches.size());
        for (const Batch& batch : batches) {
            acks.push_back(start_ack({batch.item(offset)}));
        }
        run_all();
        for (std::size_t i = 0; i < acks.size(); ++i) {
            EXPECT_TRUE(acks[i].result().at(0).success);
            EXPECT_EQ(acks[i].result().at(0).lease_released, offset == 1);
            EXPECT_EQ(cursor(batches[i]), std::to_string(offset));
        }
        EXPECT_EQ(source_->releases.size(), offset == 1 ? 10U : 0U);
    }
    EXPECT_LE(database_.submitted("ack_multi"), 6U);
    EXPECT_EQ(database_.submitted("ack_by_hash"), 0U);
    EXPECT_EQ(registry_.stats().entries, 0U);
    EXPECT_EQ(activity_.ack.messages.value(), 20U);
}

TEST_F(AcksTest, NacksShareStatementsAndALostLeaseFailsOnlyItsOwnAck) {
    auto batches = lease_many(10, 2);
    batches[5].lease = "lost";
    std::vector<Acking> acks;
    acks.reserve(batches.size());
    for (const Batch& batch : batches) {
        acks.push_back(start_ack({batch.item(0), batch.item(1, AckStatus::failed)}));
    }
    run_all();
    for (std::size_t i = 0; i < acks.size(); ++i) {
        EXPECT_EQ(acks[i].result().at(1).error, i == 5 ? "invalid or expired lease" : "");
        EXPECT_EQ(cursor(batches[i]), i == 5 ? "-1" : "0");
    }
    EXPECT_LE(database_.submitted("ack_by_hash"), 3U);
    EXPECT_EQ(registry_.stats().entries, 1U);
    EXPECT_EQ(activity_.ack.refused.value(), 2U);
}

TEST_F(AcksTest, TheRejectedReleasesBehindANackAreNotFailuresOfTheQueue) {
    AckTally tally;
    tally.add(AckStatus::failed, true);
    tally.add(AckStatus::postponed, false);
    tally.add(AckStatus::postponed, false);
    tally.record(activity_, kDefaultTenant, "q");
    EXPECT_EQ(std::reduce(tally.messages.acks.begin(), tally.messages.acks.end()), 1U);
    EXPECT_EQ(activity_.ack.refused.value(), 2U);
}

TEST_F(AcksTest, AGroupCountsEveryMessageThatACumulativeAckCompletes) {
    AckItem third = lease("p", 5).item(2);
    third.duration = 70ms;
    EXPECT_TRUE(ack({third}).at(0).success);
    EXPECT_EQ(commit(request({lease("r", 2).item(1)})).verdict, Verdict::committed);
    const auto lines = activity_.groups.take_new();
    ASSERT_EQ(lines.size(), 1U);
    EXPECT_EQ(lines[0].queue, "in");
    EXPECT_EQ(lines[0].task, "g");
    EXPECT_EQ(lines[0].figures.completed, 5);
    EXPECT_EQ(lines[0].figures.timed, 1);
    EXPECT_EQ(lines[0].figures.longest_ms, 70);
    EXPECT_TRUE(activity_.tasks.totals().empty());
}

TEST_F(AcksTest, QueueModeCountsAsAGroupOnlyForAcksWithoutATask) {
    AckItem unnamed = Batch{}.item(0, AckStatus::dlq);
    AckItem named = unnamed;
    named.task = "t";
    AckTally tally;
    for (const std::string_view group : {kQueueModeGroup, std::string_view("g")}) {
        tally.add_attempt(group, unnamed, true, false);
        tally.add_attempt(group, named, true, false);
    }
    const std::string_view no_type;
    EXPECT_EQ(tally.groups.at({kQueueModeGroup, no_type}).dead, 1);
    EXPECT_EQ(tally.groups.at({"g", no_type}).dead, 2);
    EXPECT_EQ(tally.tasks.at({"t", no_type}).dead, 2);
}

TEST_F(AcksTest, TwoAcksOfOneCursorInOneBatchBothApply) {
    const auto batch = lease("p", 5);
    std::vector<Acking> acks;
    for (const int offset : {0, 1, 2, 3, 3}) {
        acks.push_back(start_ack({batch.item(offset)}));
    }
    run_all();
    for (const Acking& acking : acks) {
        EXPECT_TRUE(acking.result().at(0).success);
    }
    EXPECT_EQ(cursor(batch), "3");
    EXPECT_EQ(activity_.ack.messages.value(), 4U);
}

TEST_F(AcksTest, ALockedCursorIsAwaitedAloneAndDelaysNoOtherAck) {
    const auto batches = lease_many(2, 1);
    lock_cursor(batches[0]);
    const auto acking = start_ack({batches[0].item(0), batches[1].item(0)});
    database_.complete("ack_multi");
    EXPECT_EQ(cursor(batches[1]), "0");
    database_.complete("ack_by_hash");
    EXPECT_EQ(database_.invocation("ack_by_hash").owner, kDefaultTenant);
    EXPECT_FALSE(acking.done());
    unlock();
    run_all();
    EXPECT_TRUE(acking.result().at(0).success);
    EXPECT_EQ(cursor(batches[0]), "0");
    EXPECT_EQ(registry_.stats().refused, 1U);
}

TEST_F(AcksTest, AfterALostResponseTheResentAckIsANoop) {
    const auto batch = lease("p", 2);
    const auto first = start_ack({batch.item(0)});
    database_.commit();
    database_.fail("ack_multi", {Errc::transient, "the connection broke", {}});
    EXPECT_EQ(first.result().at(0).cause, Errc::transient);
    EXPECT_THAT(database_.waiting(), IsEmpty());
    const auto again = ack({batch.item(0)}).at(0);
    EXPECT_TRUE(again.success && again.noop && !again.lease_released);
    EXPECT_EQ(cursor(batch), "0");
}

TEST_F(AcksTest, ARequestRunsOnlyAFewStatementsAtATime) {
    std::vector<AckItem> items;
    for (const Batch& batch : lease_many(20, 1)) {
        items.push_back(batch.item(0, AckStatus::dlq));
    }
    const auto acking = start_ack(items);
    database_.complete("ack_by_hash");
    while (!acking.done()) {
        for (workers_.run_all(); std::ranges::count(database_.waiting(), "segment_at") > 0;
             workers_.run_all()) {
            database_.complete("segment_at");
        }
        ASSERT_LE(database_.waiting().size(), 16U);
        database_.complete("ack_letters");
    }
    EXPECT_TRUE(std::ranges::all_of(acking.result(), &AckItemResult::dlq));
    EXPECT_EQ(activity_.ack.dead_letters.value(), 20U);
}

TEST_F(AcksTest, AnUnreadableMessageIsRejectedAndTheEarlierOnesAreCompleted) {
    const auto batch = lease("p", 2);
    database_.sql("update queen.log_segments set blob = 'damaged'");
    const auto results = ack({batch.item(0), batch.item(1, AckStatus::dlq)});
    EXPECT_TRUE(results.at(0).success);
    EXPECT_EQ(results.at(1).error, "dlq rejected");
    EXPECT_EQ(cursor(batch), "0");
    EXPECT_EQ(database_.submitted("segment_at"), 1U);
}

TEST_F(AcksTest, AFailedReadOfADeadLetterChangesNothing) {
    const auto batch = lease("p", 2);
    const auto acking = start_ack({batch.item(0), batch.item(1, AckStatus::dlq)});
    database_.complete("ack_by_hash");
    workers_.run_all();
    database_.fail("segment_at", {Errc::unavailable, "pool", {}});
    run_all();
    EXPECT_EQ(acking.result().at(0).cause, Errc::unavailable);
    EXPECT_EQ(cursor(batch), "-1");
    EXPECT_THAT(source_->releases, IsEmpty());
}

TEST_F(AcksTest, DeadLettersAreBoundedInRoundsAndBytes) {
    const std::string payload = '"' + std::string(FailedMessages::kMaxBytes / 2, 'x') + '"';
    std::vector<PushItem> items{output("a"), output("b"), output("c")};
    items[0].payload = items[1].payload = payload;
    commit(request({}, items));
    const Uuid id = parse_uuid(database_.sql("select id from queen.log_partitions")).value();
    const auto read = [&](FailedMessages& failed, const FailedMessages::Wanted& wanted) {
        const test::Started reading(failed.read(segments_, wanted));
        run_all();
        EXPECT_TRUE(reading.result());
        return failed.final();
    };
    FailedMessages large;
    EXPECT_TRUE(read(large, {{id, {Offset{0}, Offset{1}, Offset{2}}}}));
    EXPECT_EQ(large.messages().size(), 2U);
    FailedMessages small;
    for (int round = 0; round <= FailedMessages::kMaxRounds; ++round) {
        EXPECT_EQ(read(small, {{id, {Offset{2}}}}), round == FailedMessages::kMaxRounds);
        EXPECT_EQ(small.messages()[0].transaction_id, "c");
    }
}

TEST_F(AcksTest, AcksAreCountedByTheirResults) {
    const auto batches = lease_many(3, 3);
    AckItem nowhere = batches[0].item(0);
    nowhere.partition_id = "not an id";
    const auto results = ack({batches[0].item(1), batches[0].item(2, AckStatus::dlq),
                              batches[1].item(0, AckStatus::retry), batches[1].item(7),
                              batches[2].item(0, AckStatus::failed), nowhere});
    EXPECT_EQ(results.at(5).error, "partitionId is not a partition id");
    std::vector<std::uint64_t> counts;
    for (const auto& counter : activity_.ack.by_result) {
        counts.push_back(counter.value());
    }
    EXPECT_THAT(counts, ElementsAre(2, 1, 1, 1, 2));
    EXPECT_EQ(activity_.ack.requests.value(), 1U);
    EXPECT_EQ(activity_.ack.messages.value(), 5U);
    EXPECT_EQ(activity_.ack.dead_letters.value(), 1U);
}

TEST_F(AcksTest, ExtensionsShareStatementsAndALockedOneWaitsAlone) {
    const auto batches = lease_many(8, 1);
    lock_cursor(batches[4]);
    std::vector<test::Started<Result<Renewal>>> extensions;
    extensions.reserve(batches.size());
    for (const Batch& batch : batches) {
        extensions.emplace_back(acks_.extend(kDefaultTenant, parse_uuid(batch.lease).value(), 1h));
    }
    while (database_.invocation().owner.empty()) {
        database_.complete();
        workers_.run_all();
    }
    EXPECT_EQ(std::ranges::count_if(extensions, [](const auto& one) { return one.done(); }), 7);
    unlock();
    run_all();
    EXPECT_EQ(extensions[4].result()->renewed, 1);
    EXPECT_LE(database_.submitted("renew_lease"), 4U);
    EXPECT_EQ(database_.sql("select count(*) from queen.log_consumers "
                            "where lease_expires_at > now() + '50 min'"),
              "8");
}

} // namespace
} // namespace queen::broker
