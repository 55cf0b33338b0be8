#include "core/broker/ack/consumer_fixture.hpp"

namespace queen::broker {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class TransactionBatchesTest : public ConsumerFixture {
protected:
    /// Starts the transactions so that they form one batch, whose statement is then waiting.
    std::vector<Committing> start_batch(const std::vector<TransactionRequest>& requests) {
        start(request({}, {output("", "a", "filler")}));
        start(request({}, {output("", "b", "filler")}));
        const auto fillers = database_.waiting().size();
        std::vector<Committing> all;
        all.reserve(requests.size());
        for (const auto& one : requests) {
            all.push_back(start(one));
        }
        for (std::size_t i = 0; i < fillers; ++i) {
            database_.complete();
        }
        EXPECT_THAT(database_.waiting(), ElementsAre("transaction_multi"));
        return all;
    }
    std::vector<Verdict> finish(const std::vector<Committing>& all) {
        run_all();
        std::vector<Verdict> verdicts;
        verdicts.reserve(all.size());
        for (const Committing& one : all) {
            verdicts.push_back(one.result().verdict);
        }
        return verdicts;
    }
    TransactionRequest cycle(const Batch& batch, int offset, const std::string& value) {
        if (query_.empty()) {
            query_ = database_.sql("select query_id from queen.stream_register_v1('" +
                                   std::string(kDefaultTenant) + "', 'q', 'in', '', 'h', false)");
        }
        auto made = request({batch.item(offset)}, {output("")});
        made.cycle = {parse_uuid(query_).value(),
                      parse_uuid(batch.partition_id).value(),
                      "g",
                      {{"key", StateValue{value, {}}}, {"gone", std::nullopt}}};
        return made;
    }
    std::string state() {
        return database_.sql(
            "select string_agg(value::text, ' ' order by value::text) from queen.stream_state");
    }

    static constexpr auto kCommitted = Verdict::committed;
    std::string query_;
};

TEST_F(TransactionBatchesTest, TransactionsToOnePartitionShareAStatementAndASegment) {
    std::vector<TransactionRequest> requests;
    for (const Batch& batch : lease_many(5, 1)) {
        requests.push_back(request({batch.item(0)}, {output(batch.partition)}));
    }
    requests[0].required_leases = {std::exchange(requests[0].acks[0].item.lease_id, "")};
    const auto all = start_batch(requests);
    source_->marks.clear();
    database_.complete();
    EXPECT_THAT(database_.waiting(), IsEmpty());
    EXPECT_THAT(finish(all), testing::Each(kCommitted));
    EXPECT_EQ(stored(), "5");
    EXPECT_EQ(database_.sql("select segment_count from queen.log_partitions where name = 'p'"),
              "1");
    EXPECT_THAT(source_->marks, testing::AllOf(testing::SizeIs(5), testing::Each("out/p*1")));
    EXPECT_THAT(source_->releases,
                testing::AllOf(testing::SizeIs(5), testing::Each("in g covered")));
    EXPECT_EQ(activity_.ack.messages.value(), 5U);
    EXPECT_EQ(commit(request({}, {output("p3-")})).verdict, Verdict::duplicate);
}

TEST_F(TransactionBatchesTest, FailingTransactionsDoNotFailTheirNeighbours) {
    const auto batches = lease_many(5, 1);
    commit(request({}, {output("old", "x")}));
    database_.sql("update queen.log_consumers set lease_expires_at = 'epoch' where worker_id = '" +
                  batches[0].lease + "'");
    const auto all = start_batch({request({batches[0].item(0)}, {output("a"), output("a", "new")}),
                                  request({batches[1].item(0)}, {output("b")}),
                                  request({batches[2].item(0)}, {output("old", "x")}),
                                  request({batches[3].item(0)}, {output("c", "x")}),
                                  request({batches[4].item(0)}, {output("d", "y")})});
    database_.complete();
    workers_.run_all();
    EXPECT_TRUE(all[4].done());
    EXPECT_THAT(finish(all), ElementsAre(Verdict::rejected_ack, kCommitted, Verdict::duplicate,
                                         kCommitted, kCommitted));
    EXPECT_EQ(stored(), "4");
    EXPECT_EQ(cursor(batches[0]) + " " + cursor(batches[2]), "-1 -1");
    EXPECT_EQ(database_.sql("select count(*) from queen.log_partitions where name = 'new'"), "0");
}

TEST_F(TransactionBatchesTest, ADuplicateInOneOfTwoPartitionsStoresNeither) {
    const auto batches = lease_many(2, 1);
    commit(request({}, {output("old", "x")}));
    const auto all = start_batch({request({batches[0].item(0)}, {output("a"), output("old", "x")}),
                                  request({batches[1].item(0)}, {output("b", "y")})});
    EXPECT_THAT(finish(all), ElementsAre(Verdict::duplicate, kCommitted));
    EXPECT_EQ(stored(), "2");
    EXPECT_EQ(cursor(batches[0]), "-1");
    EXPECT_EQ(database_.submitted("transaction"), 1U);
}

TEST_F(TransactionBatchesTest, ResendsInTheSameBatchApplyOnce) {
    const auto batch = lease("p", 3);
    const auto generated = request({batch.item(0)}, {output("")});
    const auto named = request({}, {output("id", "x")});
    EXPECT_THAT(finish(start_batch({generated, generated, named, named})),
                ElementsAre(kCommitted, Verdict::rejected_ack, kCommitted, Verdict::duplicate));
    EXPECT_EQ(stored(), "2");
}

TEST_F(TransactionBatchesTest, AnOvertakenMessageStillCommitsOnce) {
    const auto batch = lease("p", 3);
    EXPECT_EQ(commit(request({batch.item(2)}, {output("")})).verdict, kCommitted);
    EXPECT_EQ(database_.submitted("transaction"), 0U);
    EXPECT_EQ(commit(request({batch.item(0)}, {output("")})).verdict, kCommitted);
    EXPECT_EQ(commit(request({batch.item(0)}, {output("")})).verdict, Verdict::rejected_ack);
    EXPECT_EQ(stored(), "2");
}

TEST_F(TransactionBatchesTest, ALockedRowDelaysOnlyItsOwnTransaction) {
    const auto batches = lease_many(3, 1);
    commit(request({}, {output("", "x")}));
    const auto all = start_batch({request({batches[0].item(0)}, {output("")}),
                                  request({batches[1].item(0)}, {output("", "x")}),
                                  request({batches[2].item(0)}, {output("", "y")})});
    lock_cursor(batches[0]);
    database_.sql("select 1 from queen.log_partitions where name = 'x' for update");
    database_.complete();
    workers_.run_all();
    EXPECT_TRUE(all[2].done());
    EXPECT_EQ(database_.invocation().owner, kDefaultTenant);
    database_.complete("transaction_multi"); // times out
    EXPECT_FALSE(all[0].done() || all[1].done());
    unlock();
    EXPECT_THAT(finish(all), testing::Each(kCommitted));
    EXPECT_EQ(stored(), "4");
}

TEST_F(TransactionBatchesTest, ABatchThatMayHaveCommittedIsNotSentAgain) {
    const auto all = start_batch({request({}, {output("")}), request({}, {output("")})});
    database_.commit();
    database_.fail("transaction_multi", {Errc::transient, "the connection broke", {}});
    EXPECT_THAT(finish(all), testing::Each(Verdict::failed));
    EXPECT_EQ(stored(), "2");
}

TEST_F(TransactionBatchesTest, AFullDiskDoesNotStopATransactionThatOnlyAcks) {
    const auto batch = lease("p", 1);
    const auto all = start_batch({request({}, {output("")}), request({batch.item(0)})});
    while (workers_.run_all(), !database_.waiting().empty()) {
        if (database_.invocation().parameters.growth() == store::Growth::data) {
            database_.fail({}, {Errc::overloaded, "the disk is full", "53100"});
        } else {
            database_.complete();
        }
    }
    EXPECT_THAT(finish(all), ElementsAre(Verdict::failed, kCommitted));
}

TEST_F(TransactionBatchesTest, CyclesShareAStatementAndAResentOneChangesNoState) {
    const auto batches = lease_many(2, 3);
    auto partial = cycle(batches[1], 1, "2");
    partial.cycle->release_lease = false;
    const auto all = start_batch({cycle(batches[0], 2, "1"), partial});
    database_.complete();
    EXPECT_THAT(database_.waiting(), IsEmpty());
    EXPECT_THAT(finish(all), testing::Each(kCommitted));
    EXPECT_THAT(all[0].result().cycle, testing::FieldsAre("in", 3, true));
    EXPECT_THAT(all[1].result().cycle, testing::FieldsAre("in", 2, false));

    partial.cycle->changes["key"]->json = "3";
    EXPECT_EQ(commit(partial).verdict, Verdict::rejected_ack);
    EXPECT_EQ(state(), "1 2");
    EXPECT_EQ(stored(), "2");
}

TEST_F(TransactionBatchesTest, ACycleThatReleasesAPartOfItsBatchOrHasNoQueryRunsAlone) {
    const auto batches = lease_many(2, 3);
    auto unknown = cycle(batches[1], 2, "2");
    unknown.cycle->query_id = test::uuid_of(1);
    const auto all = start_batch({cycle(batches[0], 0, "1"), unknown});
    EXPECT_THAT(finish(all), ElementsAre(kCommitted, Verdict::rejected_ack));
    EXPECT_THAT(all[0].result().cycle, testing::FieldsAre("in", 1, true));
    EXPECT_EQ(all[1].result().error.message, "query not found");
    EXPECT_EQ(state(), "1");
}

} // namespace
} // namespace queen::broker
