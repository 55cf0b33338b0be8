// Transactions that run in a statement of their own.
#include "core/broker/ack/consumer_fixture.hpp"

namespace queen::broker {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::IsEmpty;

class TransactionsTest : public ConsumerFixture {
protected:
    /// A position keeps a transaction out of the batches.
    TransactionRequest alone(TransactionRequest made) {
        database_.sql("select queen.configure_queue_v1('other', '{}')");
        made.positions.push_back({"other", "p", "g", 0, {}, {}});
        return made;
    }
};

TEST_F(TransactionsTest, ALostRaceIsTriedThreeTimes) {
    const Error deadlock{Errc::transient, "deadlock detected", "40P01"};
    for (const int races : {2, 3}) {
        const auto committing = start(alone(request({}, {output("")})));
        for (int i = 0; i < races; ++i) {
            database_.fail("transaction", deadlock);
        }
        run_all();
        EXPECT_EQ(committing.result().verdict, races == 2 ? Verdict::committed : Verdict::failed);
    }
    EXPECT_EQ(stored(), "1");
}

TEST_F(TransactionsTest, AStatementThatMayHaveCommittedIsNotSentAgain) {
    const auto committing = start(alone(request({}, {output("")})));
    database_.commit();
    database_.fail("transaction", {Errc::transient, "the connection broke", {}});
    EXPECT_EQ(committing.result().verdict, Verdict::failed);
    EXPECT_THAT(source_->marks, IsEmpty());
    EXPECT_EQ(activity_.transaction.failed.value(), 1U);
}

TEST_F(TransactionsTest, ADuplicateIsReportedOnlyAfterTheStandbyHasItsOriginal) {
    commit(request({}, {output("a")}));
    source_->marks.clear();
    const auto committing = start(alone(request({}, {output("b"), output("a")})));
    database_.complete("transaction");
    EXPECT_FALSE(committing.done());
    database_.complete("await_replication");
    EXPECT_EQ(
        committing.result().error.message,
        "QDUP: pushed before: transactionId 'a' is at offset 0 of queue 'out', partition 'p'");
    EXPECT_THAT(source_->marks, IsEmpty());
    EXPECT_EQ(commit(request({}, {output("b")})).verdict, Verdict::committed)
        << "the dedup cache must not learn from a rollback";
}

TEST_F(TransactionsTest, ARejectionNamesAFewAcksAndShortensLongIds) {
    const auto batch = lease("p", 1);
    std::vector<AckItem> items(12, batch.item(5));
    items[0].transaction_id = std::string(300, 'x');
    const auto text = commit(request(items)).error.message;
    EXPECT_THAT(text, HasSubstr("QTXN: ack of transactionId '" + std::string(200, 'x') +
                                "...' in partition " + batch.partition_id + ": unresolvable"));
    EXPECT_THAT(text, EndsWith("; and 2 more"));

    auto guarded = request({batch.item(0)});
    guarded.required_leases = {"gone"};
    EXPECT_EQ(commit(guarded).error.message,
              "QTXN: required lease 'gone': invalid or expired lease");
    EXPECT_EQ(cursor(batch), "-1");
}

TEST_F(TransactionsTest, DeadLettersAreReadBetweenTwoAttemptsAndCounted) {
    const auto batch = lease("p", 3);
    const auto result =
        commit(request({batch.item(0), batch.item(1, AckStatus::dlq)}, {output("a"), output("a")}));
    EXPECT_TRUE(result.acks.at(1).dlq);
    EXPECT_TRUE(result.pushes.at(1).duplicate);
    EXPECT_EQ(database_.submitted("transaction_letters"), 1U);
    EXPECT_EQ(stored(), "1");
    EXPECT_THAT(source_->releases, ElementsAre("in g"));
    EXPECT_EQ(registry_.stats().entries, 0U);
    EXPECT_EQ(activity_.ack.messages.value(), 2U);
    EXPECT_EQ(activity_.ack.dead_letters.value(), 1U);
    EXPECT_EQ(activity_.push.duplicates.value(), 1U);
}

TEST_F(TransactionsTest, AnUnreadableDeadLetterRollsEverythingBack) {
    const auto batch = lease("p", 1);
    database_.sql("update queen.log_segments set blob = 'damaged'");
    EXPECT_THAT(commit(request({batch.item(0, AckStatus::dlq)}, {output("a")})).error.message,
                EndsWith("dlq rejected"));
    EXPECT_EQ(stored(), "0");
}

TEST_F(TransactionsTest, TheTimerDriverIsNotifiedOnlyAfterACommit) {
    auto made = request({}, {output("a")});
    auto& timer = made.timers.emplace_back();
    timer.queue = timer.key = timer.transaction_id = timer.partition = "t";
    timer.payload = "1";
    timer.delay = 1h;
    EXPECT_TRUE(commit(made).timers.at(0).set());
    EXPECT_EQ(commit(made).verdict, Verdict::duplicate);
    ASSERT_EQ(scheduled_.size(), 1U);
    EXPECT_LE(scheduled_[0], clock_.now() + 1h);
    EXPECT_GT(scheduled_[0], clock_.now());
}

TEST_F(TransactionsTest, EachSegmentIsPackedInTheModeOfItsQueueDespiteStaleHints) {
    const auto cipher =
        std::make_shared<const Cipher>(Cipher::from_hex(std::string(64, '7')).value());
    Encryption keyed(cipher);
    Transactions transactions(
        {database_, segments_, announcer_, keyed, timers_, workers_, clock_, activity_}, {});
    database_.sql(R"(select queen.configure_queue_v1('vault', '{"encryptionEnabled": true}'))");
    keyed.learn(kDefaultTenant, "out", true);
    auto made = request({}, {output("a"), output("b", "p", "vault")});
    EXPECT_EQ(commit(made).verdict, Verdict::no_key);
    EXPECT_EQ(stored(), "0");

    const Committing committing(transactions.run(made));
    run_all();
    EXPECT_EQ(committing.result().verdict, Verdict::committed);
    EXPECT_TRUE(keyed.wanted(kDefaultTenant, "vault"));
    EXPECT_FALSE(keyed.wanted(kDefaultTenant, "out"));
}

} // namespace
} // namespace queen::broker
