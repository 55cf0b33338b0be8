#pragma once
#include "base/text/text.hpp"
#include "broker/ack/ack.hpp"
#include "broker/claims/consumer_batches.hpp"
#include "broker/push/dedup_cache.hpp"
#include "broker/push/encryption.hpp"
#include "broker/segments.hpp"
#include "broker/timers/timers.hpp"
#include "broker/transactions/transaction.hpp"
#include "model/names.hpp"
#include "support/manual_database.hpp"
#include "support/manual_ticker.hpp"
#include "support/manual_workers.hpp"
#include "support/recording_source.hpp"
#include "support/started.hpp"

#include <gmock/gmock.h>

#include <deque>

namespace queen::broker {

/// Acks and transactions on a real database, without threads. Each test starts without queues. The
/// messages of partition P in the queue "in" have the ids P0, P1 and so on, and the group is "g".
class ConsumerFixture : public testing::Test {
protected:
    using Verdict = TransactionResult::Verdict;
    using Acking = test::Started<std::vector<AckItemResult>>;
    using Committing = test::Started<TransactionResult>;

    struct Batch {
        std::string partition, partition_id, lease;

        AckItem item(int offset, AckStatus status = AckStatus::completed) const {
            return {partition + std::to_string(offset), partition_id, lease, status, {}, {}};
        }
    };

    ConsumerFixture() {
        database_.sql("delete from queen.queues; delete from queen.log_timers; "
                      "delete from queen.stream_queries");
    }
    ~ConsumerFixture() override { database_.abandon(); }

    /// Runs statements and posted work until there is none.
    void run_all() {
        while (workers_.run_all() + database_.complete_all() > 0) {
        }
    }

    static TransactionRequest request(const std::vector<AckItem>& acks,
                                      std::vector<PushItem> pushes = {}) {
        TransactionRequest made{std::string(kDefaultTenant), std::move(pushes), {}};
        for (const AckItem& item : acks) {
            made.acks.push_back({item, "g"});
        }
        return made;
    }
    static PushItem output(std::string id, std::string partition = "p", std::string queue = "out") {
        return {std::move(queue), std::move(partition), std::move(id), "1"};
    }

    Acking start_ack(std::vector<AckItem> items) {
        return Acking(acks_.ack(ack_requests_.emplace_back(
            AckRequest{std::string(kDefaultTenant), "g", std::move(items)})));
    }
    std::vector<AckItemResult> ack(std::vector<AckItem> items) {
        const auto acking = start_ack(std::move(items));
        run_all();
        return acking.result();
    }
    Committing start(TransactionRequest made) {
        return Committing(transactions_.run(requests_.emplace_back(std::move(made))));
    }
    TransactionResult commit(TransactionRequest made) {
        const auto committing = start(std::move(made));
        run_all();
        return committing.result();
    }

    /// Stores messages in a new partition, and leases all of them as a pop of this broker does.
    Batch lease(const std::string& partition, int messages) {
        std::vector<PushItem> items;
        std::vector<TxnHash> hashes;
        for (int i = 0; i < messages; ++i) {
            items.push_back(output(partition + std::to_string(i), partition, "in"));
            hashes.push_back(hash_transaction_id(items.back().transaction_id));
        }
        EXPECT_EQ(commit(request({}, items)).verdict, Verdict::committed);
        const std::string worker = to_string(ids_.next());
        const std::string id =
            database_.sql("select partition_id from unnest((queen._claim_pops(array[('" +
                          std::string(kDefaultTenant) + "', 'g', '" + worker +
                          "', 100000, 1, 67108864, 600, false, 'all', '', null, false, 1, "
                          "1, 0)::queen.pop_v2], array[('in', '" +
                          partition + "')::queen.candidate], '{1}', null, false)).claims)");
        registry_.remember({kDefaultTenant, parse_uuid(id).value(), "g"}, worker,
                           {{Offset{0}, Offset{messages - 1}}}, hashes, std::chrono::minutes(10));
        source_->marks.clear();
        return {partition, id, worker};
    }
    std::vector<Batch> lease_many(int partitions, int messages) {
        std::vector<Batch> batches;
        batches.reserve(static_cast<std::size_t>(partitions));
        for (int i = 0; i < partitions; ++i) {
            batches.push_back(lease("p" + std::to_string(i) + "-", messages));
        }
        return batches;
    }

    std::string cursor(const Batch& batch) {
        return database_.sql("select committed from queen.log_consumers where partition_id = '" +
                             batch.partition_id + "'");
    }
    /// The number of messages in the queue "out".
    std::string stored() {
        return database_.sql("select coalesce(sum(p.last_offset + 1), 0) from queen.log_partitions "
                             "p join queen.queues q on q.id = p.queue_id where q.name = 'out'");
    }
    void lock_cursor(const Batch& batch) {
        database_.sql("begin; select 1 from queen.log_consumers where partition_id = '" +
                      batch.partition_id + "' for update");
    }
    void unlock() { database_.sql("rollback"); }

    test::ManualClock clock_;
    test::ManualTicker ticker_{clock_};
    test::ManualWorkers workers_;
    test::ManualDatabase database_;
    std::shared_ptr<test::RecordingSource> source_ = std::make_shared<test::RecordingSource>();
    Sources sources_{{{"recording", source_}}, "recording"};
    Parking parking_{ticker_, clock_, {}};
    Announcer announcer_{sources_, parking_};
    metrics::Activity activity_{clock_};
    SegmentCache segment_cache_{clock_, 1 << 20};
    ConsumerBatches batches_{database_, segment_cache_, workers_, clock_};
    Segments segments_{database_, workers_, clock_, std::chrono::seconds(30)};
    Encryption encryption_;
    DedupCache dedup_{ticker_, clock_, {}};
    AckRegistry registry_{clock_, {}};
    std::vector<SteadyTime> scheduled_;
    Timers timers_{
        database_,
        encryption_,
        activity_,
        clock_,
        {[] { return true; }, [this](SteadyTime earliest) { scheduled_.push_back(earliest); }}};
    Acks acks_{
        {database_, batches_, segments_, announcer_, workers_, clock_, activity_, &registry_}, {}};
    Transactions transactions_{{database_, segments_, announcer_, encryption_, timers_, workers_,
                                clock_, activity_, &dedup_, &registry_},
                               {}};

private:
    Uuid7 ids_;
    std::deque<AckRequest> ack_requests_;
    std::deque<TransactionRequest> requests_;
};

} // namespace queen::broker
