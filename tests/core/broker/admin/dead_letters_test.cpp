#include "broker/dead_letters/replay.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/push/encryption.hpp"
#include "core/broker/admin/stored_queue.hpp"
#include "model/headers.hpp"
#include "support/manual_ticker.hpp"
#include "support/recording_source.hpp"

namespace queen::broker {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using ReplayStatus = Replay::Status;

const Error kReplayDeadlock{Errc::transient, "deadlock", "40P01"};

std::shared_ptr<const Cipher> key_of(char digit) {
    return std::make_shared<const Cipher>(Cipher::from_hex(std::string(64, digit)).value());
}

class DeadLetters : public StoredQueue {
protected:
    DeadLetters() {
        push(1);
        database_.sql("insert into queen.log_consumers (partition_id, consumer_group) values ('" +
                      partition_ + "', 'g')");
    }

    Uuid add(std::string_view payload = "1", bool encrypted = false) {
        const std::string id = database_.sql(
            "insert into queen.log_dlq (queue_id, partition_id, consumer_group, \"offset\", "
            "transaction_id, trace_id, producer_sub, payload, encrypted) select id, '" +
            partition_ + "', 'g', 0, 't', id, 'ada', " + bytea(payload) + ", " +
            (encrypted ? "true" : "false") + " from queen.queues where name = '" + queue_ +
            "' returning id");
        return parse_uuid(id).value_or(Uuid{});
    }
    /// Runs a replay up to the statement that moves the message.
    test::Started<Replay> start(Uuid id) {
        test::Started replay(replayer_.replay(kDefaultTenant, id, {}));
        database_.complete("dlq_find");
        return replay;
    }
    /// @param columns the result, the partition, the offset and the required encryption
    void answer_move(Uuid id, const std::string& columns) {
        database_.substitute("dlq_move", "select '" + to_string(id) + "'::uuid, " + columns +
                                             ", 0, null::text, null::text, null::text");
    }
    std::string list() {
        DeadLetterFilter filter;
        filter.queue = queue_;
        return text(run(browser_.list(kDefaultTenant, filter, {.limit = 10})));
    }

    test::ManualTicker ticker_{clock_};
    std::shared_ptr<test::RecordingSource> source_ = std::make_shared<test::RecordingSource>();
    Sources sources_{{{"recording", source_}}, "recording"};
    Parking parking_{ticker_, clock_, {}};
    Announcer announcer_{sources_, parking_};
    Encryption encryption_{key_of('1')};
    Replayer replayer_{database_, announcer_, encryption_, kDefaultZstdLevel};
    DeadLetterBrowser browser_{database_, reads_, clock_, encryption_.cipher()};
};

TEST_F(DeadLetters, OfTwoConcurrentReplaysOneStoresAndAnnouncesTheMessage) {
    const Uuid id = add(R"({"n":1.0})");
    const auto first = start(id);
    const auto second = start(id);
    EXPECT_EQ(finish(first).status, ReplayStatus::moved);
    EXPECT_EQ(second.result().status, ReplayStatus::gone);
    EXPECT_THAT(source_->marks, ElementsAre(queue_ + "/p*1"));

    const auto blob = from_hex(database_.sql("select encode(blob, 'hex') from queen.log_segments "
                                             "where base_offset = 1 and partition_id = '" +
                                             partition_ + "'"));
    const std::string bytes = decompress_segment(blob.value_or("")).value();
    const Frame frame = parse_frames(bytes).value().at(0);
    EXPECT_EQ(frame.transaction_id, "dlq:" + to_string(id));
    EXPECT_EQ(frame.message_id, first.result().message_id);
    EXPECT_EQ(detach_headers(frame.payload).payload, R"({"n":1.0})");
    EXPECT_EQ(frame.producer_sub, "ada");
    EXPECT_TRUE(frame.trace_id.known());
}

TEST_F(DeadLetters, ADuplicateIsNotAnnounced) {
    const Uuid id = add();
    const auto replay = start(id);
    answer_move(id, "'duplicate', gen_random_uuid(), 3, false");
    EXPECT_EQ(replay.result().status, ReplayStatus::duplicate);
    EXPECT_FALSE(replay.result().message_id.known());
    EXPECT_THAT(source_->marks, IsEmpty());
}

TEST_F(DeadLetters, ADeadlockIsRetriedTwice) {
    const Uuid id = add();
    for (const int failures : {3, 2}) {
        const auto replay = start(id);
        for (int i = 0; i < failures; ++i) {
            database_.fail("dlq_move", kReplayDeadlock);
        }
        EXPECT_EQ(finish(replay).status,
                  failures == 3 ? ReplayStatus::failed : ReplayStatus::moved);
    }
}

TEST_F(DeadLetters, ALostResponseLeavesTheOutcomeUnknown) {
    const Uuid id = add();
    for (const Error& rolled_back : {Error{Errc::unavailable, "no connection", {}},
                                     Error{Errc::timeout, "cancelled", "57014"}}) {
        const auto replay = start(id);
        database_.fail("dlq_move", rolled_back);
        EXPECT_EQ(replay.result().status, ReplayStatus::failed);
    }
    const auto replay = start(id);
    database_.commit("dlq_move");
    database_.fail("dlq_move", {Errc::transient, "the connection broke", {}});
    EXPECT_EQ(replay.result().status, ReplayStatus::unknown);
    EXPECT_EQ(finish(start(id)).status, ReplayStatus::gone);
}

TEST_F(DeadLetters, APayloadThatCannotBeConvertedStays) {
    EXPECT_EQ(finish(start(add(key_of('2')->seal("1"), true))).status, ReplayStatus::rejected);

    database_.sql("select queen.configure_queue_v1('" + queue_ +
                  R"(', '{"encryptionEnabled": true}'))");
    Encryption no_key;
    Replayer without_key(database_, announcer_, no_key, kDefaultZstdLevel);
    EXPECT_EQ(run(without_key.replay(kDefaultTenant, add(), {})).status, ReplayStatus::rejected);
    EXPECT_EQ(ids(list()), "t t");
    EXPECT_THAT(source_->marks, IsEmpty());
}

TEST_F(DeadLetters, AQueueThatKeepsChangingItsEncryptionFailsTheReplay) {
    const Uuid id = add();
    const auto replay = start(id);
    for (int i = 0; i < 10 && !replay.done(); ++i) {
        answer_move(id,
                    std::string("'refused', null::uuid, -1, ") + (i % 2 == 0 ? "true" : "false"));
    }
    EXPECT_EQ(finish(replay).status, ReplayStatus::failed);
}

TEST_F(DeadLetters, ABulkReplayStoresASegmentForEachBatchAndStopsAtAFailure) {
    const std::string large = '"' + std::string(600'000, 'x') + '"';
    const std::vector<Uuid> letters{add(), add(large), add(large), add()};
    const test::Started first(replayer_.replay_all(kDefaultTenant, letters, {}));
    database_.complete("dlq_find");
    database_.complete("dlq_move");
    database_.fail("dlq_find", {Errc::unavailable, "no connection", {}});
    EXPECT_TRUE(first.result().error);
    EXPECT_EQ(first.result().changed, 2);

    const BulkResult rest = run(replayer_.replay_all(kDefaultTenant, letters, {}));
    EXPECT_EQ(rest.changed, 2);
    EXPECT_FALSE(rest.error);
    EXPECT_THAT(source_->marks, ElementsAre(queue_ + "/p*2", queue_ + "/p*2"));
}

TEST_F(DeadLetters, ABulkReplayGoesOnPastADeadLetterThatMustStay) {
    const std::vector<Uuid> letters{add(), add(key_of('2')->seal("1"), true),
                                    add(encryption_.cipher()->seal("1"), true), add()};
    const BulkResult result = run(replayer_.replay_all(kDefaultTenant, letters, {}));
    EXPECT_EQ(result.changed, 3);
    ASSERT_EQ(result.skipped.size(), 1U);
    EXPECT_EQ(result.skipped[0].first, letters[1]);
}

TEST_F(DeadLetters, TheListDecryptsOnlyWhatIsMarkedAsEncrypted) {
    EXPECT_THAT(list(), HasSubstr(R"("messages":[])"));
    const std::string envelope = encryption_.cipher()->seal("42");
    add(envelope, true);
    add(envelope, false);
    add(R"({ "b" : 1.10, "a" : 1e400 })");
    const std::string body = list();
    EXPECT_THAT(body, HasSubstr(R"("payload":42,"payloadAvailable":true,"isEncrypted":true)"));
    EXPECT_THAT(body, HasSubstr(envelope + R"(,"payloadAvailable":true,"isEncrypted":false)"));
    EXPECT_THAT(body, HasSubstr(R"("payload":{ "b" : 1.10, "a" : 1e400 })"));
}

} // namespace
} // namespace queen::broker
