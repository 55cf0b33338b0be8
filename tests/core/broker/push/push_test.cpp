// Pushes against PostgreSQL, with the order and the failures of statements under the test's
// control.
#include "base/text/text.hpp"
#include "broker/push/append.hpp"
#include "core/broker/push/push_parts.hpp"
#include "model/frame.hpp"
#include "model/segment.hpp"
#include "support/manual_database.hpp"
#include "support/started.hpp"

#include <gmock/gmock.h>

namespace queen::broker {
namespace {

using test::Started;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

class PushTest : public testing::Test {
protected:
    PushTest() { restart(); }
    ~PushTest() override { database_.abandon(); }

    void restart(const std::shared_ptr<const Cipher>& key = {}) {
        parts_.encryption.emplace(key);
        commits_.emplace(parts_.with(std::bind_front(append_segments, std::ref(database_))),
                         GroupCommit::Options{});
    }
    Started<PushResults> start(std::vector<PushItem> items, const std::string& subject = {}) {
        return Started(store_request(*commits_, {tenant_, std::move(items), {}, subject}));
    }
    void run() {
        while (database_.complete_all() + parts_.workers.run_all() > 0) {
        }
    }
    template <class T>
    T finish(const Started<T>& task) {
        run();
        return task.result();
    }
    PushResults push(std::vector<PushItem> items) { return finish(start(std::move(items))); }
    std::size_t appends() const { return database_.submitted("push_multi"); }

    void set_encrypted(const std::string& queue, bool on) {
        database_.sql("select queen.configure_queue_v1('" + queue +
                      R"(', '{"mode":"merge","encryptionEnabled":)" + (on ? "true" : "false") +
                      "}', '" + tenant_ + "')");
    }
    /// The frames of the segment that holds an offset of the tenant's only partition.
    std::string stored(Offset offset) {
        const auto id = database_.sql("select p.id from queen.log_partitions p join queen.queues q "
                                      "on q.id = p.queue_id where q.tenant_id = '" +
                                      tenant_ + "'");
        const auto segment = finish(Started(parts_.segments.at(parse_uuid(id).value(), offset)));
        return decompress_segment(segment.value().value().blob).value();
    }

    const std::string tenant_ = to_string(Uuid7().next());
    const std::shared_ptr<const Cipher> key_ =
        std::make_shared<const Cipher>(*Cipher::from_hex(std::string(64, '7')));
    test::ManualClock clock_;
    test::ManualDatabase database_;
    PushParts parts_{clock_, database_};
    std::optional<GroupCommit> commits_;
};

TEST_F(PushTest, ARequestIsOneStatementAndIsAnnouncedAndCounted) {
    const auto results = push(
        {{"q", "a", "1", "1"}, {"q", "b", "1", "2"}, {"q", "a", "", "3"}, {"q", "a", "1", "4"}});
    EXPECT_EQ(appends(), 1u);
    EXPECT_EQ(results[1].offset, Offset{0});
    EXPECT_EQ(results[2].offset, Offset{1});
    EXPECT_EQ(results[2].transaction_id, to_string(results[2].message_id));
    EXPECT_EQ(results[3].status, PushStatus::duplicate);
    EXPECT_THAT(parts_.source->marks, ElementsAre("q/a*2", "q/b*1"));
    EXPECT_EQ(parts_.activity.push.requests.value(), 1u);
    EXPECT_EQ(parts_.activity.push.messages.value(), 3u);
    EXPECT_EQ(parts_.activity.push.duplicates.value(), 1u);
    EXPECT_EQ(parts_.activity.push.failed.value(), 0u);
}

TEST_F(PushTest, DuplicatesGetTheirOriginalIdsWithOneReadForEachSegment) {
    const auto first = push({{"q", "a", "1", "1"}, {"q", "a", "2", "1"}});
    const auto second = push({{"q", "a", "3", "1"}});
    const auto again = push(
        {{"q", "a", "2", "1"}, {"q", "a", "3", "1"}, {"q", "a", "4", "1"}, {"q", "a", "1", "1"}});
    EXPECT_EQ(again[0].message_id, first[1].message_id);
    EXPECT_EQ(again[1].message_id, second[0].message_id);
    EXPECT_EQ(again[3].message_id, first[0].message_id);
    EXPECT_EQ(again[2].status, PushStatus::queued);
    EXPECT_EQ(again[2].offset, Offset{3});
    EXPECT_EQ(database_.submitted("segment_at"), 2u);
}

TEST_F(PushTest, ADuplicateHasTheZeroIdIfItsOriginalCannotBeRead) {
    push({{"q", "a", "1", "1"}});
    const std::string row = "select 1, 9::int8, 9::int8, now(), 'damaged'::bytea";
    for (const auto& rows : {row, row + " where false"}) {
        const auto pushed = start({{"q", "a", "1", "1"}});
        database_.complete("push_multi");
        database_.substitute("segment_at", rows);
        EXPECT_EQ(pushed.result()[0].status, PushStatus::duplicate);
        EXPECT_FALSE(pushed.result()[0].message_id.known());
    }
}

TEST_F(PushTest, AnAppendReturnsTheHashesNextToTheVerifiedRangeAndChecksItsSuspects) {
    const auto segment = [this](std::string_view ids) {
        PushSegment one{tenant_, "q", "p", static_cast<std::uint32_t>(ids.size()), "", "blob"};
        for (const char& id : ids) {
            one.hashes += hash_transaction_id({&id, 1}).view();
        }
        return one;
    };
    const auto append = [this](const PushSegment& one) {
        const Started task(append_segments(database_, {&one, 1}, AppendMode::immediate));
        return finish(task).value().at(0);
    };
    append(segment("a"));
    const auto middle = append(segment("bcde"));
    const auto top = append(segment("f"));
    auto again = segment("edcbaf");
    again.verified = {top.partition_id,
                      Offset{0},
                      Offset{4},
                      middle.created_at,
                      {Offset{1}, Offset{2}, Offset{4}}};
    auto outcome = append(again);
    EXPECT_EQ(outcome.repeats.size(), 5u) << "d is in the range and is not a suspect";
    EXPECT_EQ(outcome.window, std::chrono::hours(1));
    EXPECT_TRUE(outcome.update.trusted);
    EXPECT_EQ(outcome.update.below, segment("a").hashes);
    EXPECT_EQ(outcome.update.above, segment("f").hashes);
    EXPECT_EQ(outcome.update.tip, Offset{5});
    EXPECT_EQ(outcome.update.tip_at, top.created_at);

    again.verified->at += std::chrono::microseconds(1);
    outcome = append(again);
    EXPECT_FALSE(outcome.update.trusted);
    EXPECT_EQ(outcome.repeats.size(), 6u);
}

TEST_F(PushTest, ASegmentThatTheDatabaseRejectsFailsAlone) {
    const auto results = push(
        {{"q", "a", "1", "1"}, {"q", "b", "2", "2"}, {"q", "", "3", "3"}, {"q", "c", "4", "4"}});
    EXPECT_EQ(results[2].status, PushStatus::error);
    EXPECT_THAT(parts_.source->marks, ElementsAre("q/a*1", "q/b*1", "q/c*1"));
}

TEST_F(PushTest, ADeadlockIsRetriedTwice) {
    const auto pushed = start({{"q", "a", "1", "1"}, {"q", "b", "2", "2"}});
    for (int i = 0; i < 3; ++i) {
        database_.fail("push_multi", {Errc::transient, "deadlock detected", "40P01"});
    }
    EXPECT_EQ(pushed.result()[1].error, "deadlock detected");
    EXPECT_EQ(parts_.activity.push.failed.value(), 2u);
}

TEST_F(PushTest, AnAppendThatMayHaveCommittedIsNotRepeated) {
    for (const Errc cause : {Errc::timeout, Errc::transient}) {
        const auto pushed =
            start({{"q", "a", "", "1"}, {"q", "b", "t", "1"}, {"q", "b", "t", "2"}});
        database_.commit();
        database_.fail("push_multi", {cause, "no response", {}});
        EXPECT_THAT(database_.waiting(), IsEmpty());
        EXPECT_THAT(pushed.result(), testing::Each(testing::Field(&PushItemResult::cause, cause)));
    }
    EXPECT_THAT(parts_.source->marks, IsEmpty());
}

TEST_F(PushTest, AbandonedRequestsAreFreedWithoutAResult) {
    const auto body = std::make_shared<const std::string>("1");
    const Started running(store_request(*commits_, {tenant_, {{"q", "a", "1", *body}}, body}));
    const Started waiting(store_request(*commits_, {tenant_, {{"q", "a", "2", *body}}, body}));
    database_.abandon();
    commits_.reset();
    EXPECT_FALSE(running.done() || waiting.done());
    EXPECT_EQ(body.use_count(), 1);
}

TEST_F(PushTest, EveryFrameHasTheSubjectOfTheToken) {
    finish(start({{"q", "p", "1", "1"}, {"q", "p", "2", "2"}}, "service-a"));
    const auto bytes = stored(Offset{0});
    const auto subject = testing::Field(&Frame::producer_sub, "service-a");
    EXPECT_THAT(parse_frames(bytes).value(), ElementsAre(subject, subject));
}

TEST_F(PushTest, AStaleEncryptionHintCostsOneStatementAndNeverStoresTheWrongMode) {
    restart(key_);
    bool hint = false;
    for (const bool encrypted : {true, true, false, false, true}) {
        set_encrypted("q", encrypted);
        const auto before = appends();
        const auto bytes = stored(push({{"q", "p", "", R"("card")"}})[0].offset.value());
        EXPECT_EQ(appends() - before, std::exchange(hint, encrypted) == encrypted ? 1u : 2u);
        EXPECT_EQ(parse_frames(bytes).value().at(0).encrypted, encrypted);
        EXPECT_EQ(bytes.find(R"("card")") == std::string::npos, encrypted);
    }
    EXPECT_EQ(parts_.source->marks.size(), 5u);
}

TEST_F(PushTest, WithoutAKeyOnlyTheItemsOfAnEncryptedQueueFail) {
    set_encrypted("secret", true);
    const auto results = push({{"secret", "p", "t", "1"}, {"plain", "p", "t", "2"}});
    EXPECT_EQ(results[0].error, "the queue is encrypted and this broker has no encryption key");
    EXPECT_EQ(results[1].status, PushStatus::queued);
    EXPECT_EQ(appends(), 1u);
}

TEST_F(PushTest, APushFailsIfTheEncryptionModeKeepsChanging) {
    restart(key_);
    const auto pushed = start({{"q", "p", "t", "1"}});
    for (const bool encrypted : {true, false, true, false, true}) {
        set_encrypted("q", encrypted);
        database_.complete("push_multi");
    }
    EXPECT_THAT(pushed.result()[0].error, HasSubstr("try again"));
    EXPECT_THAT(parts_.source->marks, IsEmpty());
}

TEST_F(PushTest, TheEncryptionLookupReadsTheTenantsQueuesAndUpdatesTheHints) {
    restart(key_);
    const std::vector<std::string> queues{"vault", "missing", "plain", "vault"};
    const auto look_up = [&](const std::string& tenant) {
        return finish(Started(parts_.encryption->look_up(database_, tenant, queues)));
    };
    set_encrypted("plain", false);
    set_encrypted("vault", true);
    EXPECT_THAT(look_up(tenant_).value(), ElementsAre(true, false, false, true));
    EXPECT_TRUE(parts_.encryption->wanted(tenant_, "vault"));
    EXPECT_THAT(look_up(to_string(Uuid7().next())).value(), Not(testing::Contains(true)));
    EXPECT_FALSE(look_up("nobody"));
}

} // namespace
} // namespace queen::broker
