#include "broker/messages/message_browser.hpp"
#include "core/broker/admin/stored_queue.hpp"
#include "support/manual_workers.hpp"

namespace queen::broker {
namespace {

using namespace std::literals;
using testing::HasSubstr;

/// Starts with three segments of four messages.
class Messages : public StoredQueue {
protected:
    Messages() {
        filter_.queue = queue_;
        for (int i = 0; i < 3; ++i) {
            push(4);
        }
    }
    test::Started<Report> start(std::int32_t limit, std::int32_t offset = 0) {
        return test::Started(browser_.list(kDefaultTenant, filter_, {limit, offset}));
    }
    std::string list(std::int32_t limit, std::int32_t offset = 0) {
        return text(finish(start(limit, offset)));
    }
    /// Replaces the result of the waiting scan. A slice is [0, base, time, low, high, bytes].
    void scan_finds(const std::string& slices) {
        database_.substitute("messages",
                             R"(select '{"complete": true, "dead": [], "places": [{"id": ")" +
                                 partition_ + R"(", "priority": 0, "groups": []}], "slices": [)" +
                                 slices + "]}'::jsonb");
    }
    void scan_finds_segments_of(int megabytes) {
        const std::string bytes = std::to_string(megabytes << 20);
        scan_finds("[0,8,3,8,11," + bytes + "], [0,4,2,4,7," + bytes + "], [0,0,1,0,3," + bytes +
                   "]");
    }
    void change_newest_segment(const std::string& statement) {
        database_.sql(statement + " where base_offset = 8 and partition_id = '" + partition_ + "'");
    }

    test::ManualWorkers workers_;
    MessageBrowser browser_{database_, reads_, clock_, nullptr};
    MessageFilter filter_;
};

TEST_F(Messages, APageByOffsetContinuesWhereThePreviousOneEnded) {
    EXPECT_EQ(ids(list(3, 2)), "m9 m8 m7");
    EXPECT_THAT(list(12), HasSubstr(R"("next":null)"));
    EXPECT_EQ(ids(list(3)), "m11 m10 m9");
    push(8);
    EXPECT_EQ(ids(list(3, 3)), "m8 m7 m6");
    EXPECT_EQ(ids(list(3, 6)), "m5 m4 m3");
    clock_.advance(5min + 1s);
    EXPECT_EQ(ids(list(3, 3)), "m16 m15 m14");
    EXPECT_THAT(list(3, 20'000), HasSubstr("0 to 10000"));
}

TEST_F(Messages, ARareStatusEndsThePageAfterFourScans) {
    filter_.status = MessageStatus::dead_letter;
    const auto page = start(10);
    for (int low = 96'000; low >= 84'000; low -= 4'000) {
        scan_finds("[0,0,1," + std::to_string(low) + "," + std::to_string(low + 3'999) + ",1]");
    }
    EXPECT_THAT(text(page.result()), HasSubstr(R"("total":0,"complete":false)"));
    EXPECT_THAT(text(page.result()), HasSubstr(partition_ + ".84000\""));
}

TEST_F(Messages, SegmentsAreReadAFewMegabytesAtATime) {
    const auto page = start(12);
    scan_finds_segments_of(3);
    EXPECT_THAT(text(finish(page)), HasSubstr(R"("total":12,"complete":true)"));
    EXPECT_EQ(database_.submitted("message_segments"), 2U);
}

TEST_F(Messages, APageThatReadsTooMuchEndsEarlyWithACursor) {
    const auto page = start(12);
    scan_finds_segments_of(200);
    const std::string body = text(finish(page));
    EXPECT_THAT(body, HasSubstr(R"("total":8,"complete":false)"));
    EXPECT_THAT(body, HasSubstr(partition_ + ".4\""));
}

TEST_F(Messages, PayloadsBeyondThePageLimitAreLeftOut) {
    const std::string payload = "\"" + std::string(3 << 20, 'x') + "\"";
    for (int i = 0; i < 3; ++i) {
        push(1, payload);
    }
    const std::string body = list(3);
    EXPECT_EQ(body.size() / payload.size(), 4U) << "two payloads, each shown twice";
    EXPECT_NE(body.find(R"("data":null,"payload":null,"payloadAvailable":false)"),
              std::string::npos);
}

TEST_F(Messages, ASegmentThatRetentionDeletesMeanwhileIsSkipped) {
    const auto page = start(6);
    database_.complete("messages");
    change_newest_segment("delete from queen.log_segments");
    EXPECT_EQ(ids(text(finish(page))), "m7 m6");
}

TEST_F(Messages, ACorruptSegmentIsShownAsUnreadable) {
    change_newest_segment("update queen.log_segments set blob = 'junk'");
    const std::string body = list(1);
    EXPECT_THAT(body, HasSubstr(R"("id":null,"transactionId":null,"txnHash":null)"));
    EXPECT_THAT(body, HasSubstr(R"("payloadAvailable":false)"));
}

TEST_F(Messages, AHashCollisionFindsNothing) {
    const TxnHash hash = hash_transaction_id("m2");
    const auto find = [&](const std::string& id) {
        const MessageAddress address{parse_uuid(partition_).value_or(Uuid{}), id, {}};
        const test::Started found(browser_.find(kDefaultTenant, address));
        database_.substitute("message", "select * from queen.log_message_v1('" +
                                            std::string(kDefaultTenant) + "', '" + partition_ +
                                            "', " + bytea(hash.view()) + ", null)");
        return text(finish(found));
    };
    EXPECT_THAT(find("m2"), HasSubstr(R"("transactionId":"m2","data":1,)"));
    EXPECT_EQ(find("another"), "");
}

TEST(MessageProgress, DeadLetterPrecedesCompletedWhichPrecedesProcessing) {
    PartitionState state;
    const auto status = [&](int offset) { return progress_of(state, Offset{offset}).status; };
    EXPECT_EQ(status(0), MessageStatus::pending);
    state.groups = {{std::string(kQueueModeGroup), Offset{4}, {}, {}}};
    EXPECT_EQ(status(4), MessageStatus::completed);
    EXPECT_EQ(status(5), MessageStatus::pending);
    state.groups.push_back({"g", Offset{1}, Offset{6}, WallTime{9s}});
    EXPECT_EQ(status(4), MessageStatus::processing) << "queue mode no longer counts";
    EXPECT_EQ(status(1), MessageStatus::completed);
    EXPECT_EQ(status(7), MessageStatus::pending);
    state.groups.push_back({"h", Offset{0}, {}, {}});
    EXPECT_EQ(status(1), MessageStatus::pending) << "all named groups must have passed it";
    state.dropped = {Offset{0}};
    EXPECT_EQ(status(0), MessageStatus::dropped);
    state.dead = {Offset{0}};
    EXPECT_EQ(status(0), MessageStatus::dead_letter);
    const Progress progress = progress_of(state, Offset{1});
    EXPECT_EQ(progress.consumed_by, 1U);
    EXPECT_EQ(progress.named_groups, 2U);
    EXPECT_EQ(progress.queue_mode, MessageStatus::completed);
    EXPECT_EQ(progress_of(state, Offset{2}).lease_expires_at, WallTime{9s});
}

TEST(PageCursors, AreReadBackAndMalformedOnesAreRejected) {
    const std::string id = "0199f0aa-0000-4000-8000-000000000002";
    const MessageKey message{WallTime{7s}, parse_uuid(id).value_or(Uuid{}), Offset{3}};
    EXPECT_EQ(read_message_cursor(write_cursor(message)), message);
    const DeadLetterKey letter{WallTime{7s}, message.partition_id};
    EXPECT_EQ(read_dead_letter_cursor(write_cursor(letter)), letter);
    for (const std::string& bad : {""s, "7"s, "7.x"s, "x." + id + ".1", "7." + id + ".-1",
                                   "7." + id + ".1.1", "9223372036854775807." + id + ".1"}) {
        EXPECT_FALSE(read_message_cursor(bad)) << bad;
        EXPECT_FALSE(read_dead_letter_cursor(bad)) << bad;
    }
}

} // namespace
} // namespace queen::broker
