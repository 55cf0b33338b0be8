#include "broker/push/dedup_cache.hpp"
#include "core/broker/push/push_parts.hpp"
#include "model/frame.hpp"
#include "model/names.hpp"
#include "model/segment.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;
using Status = PushOutcome::Status;
using testing::ElementsAre;

/// Statements stay open until the test completes them.
class GroupCommitTest : public testing::Test {
protected:
    using Outcomes = Result<std::vector<PushOutcome>>;
    struct Statement {
        std::string text; ///< "partition:id,id partition:id"
        std::vector<PushSegment> segments;
        Resume<Outcomes> done;
    };

    Task<Outcomes> append(std::span<const PushSegment> segments, AppendMode mode) {
        return suspend<Outcomes>([this, segments, mode](const Resume<Outcomes>& done) {
            std::string text = mode == AppendMode::waiting ? "waiting " : "";
            for (const auto& segment : segments) {
                text += segment.partition + ':';
                const auto bytes = decompress_segment(segment.blob);
                const auto frames = parse_frames(*bytes);
                for (const auto& frame : *frames) {
                    text.append(frame.transaction_id) += ',';
                }
                text.back() = ' ';
            }
            text.pop_back();
            running_.push_back({text, {segments.begin(), segments.end()}, done});
        });
    }
    void push(const std::string& partition, const std::string& id, std::string_view payload = "1") {
        spawn(store_request(commits_, {tenant_, {{"q", partition, id, payload}}}),
              [this, id](const PushResults& results) { results_[id] = results.at(0); });
    }
    std::vector<std::string> running() const {
        std::vector<std::string> texts;
        for (const auto& statement : running_) {
            texts.push_back(statement.text);
        }
        return texts;
    }
    void complete(std::size_t index, Outcomes result) {
        const auto done = running_.at(index).done;
        running_.erase(running_.begin() + static_cast<std::ptrdiff_t>(index));
        done(std::move(result));
    }
    void store(std::size_t index = 0) {
        complete(index, std::vector<PushOutcome>(running_.at(index).segments.size(),
                                                 {.base = Offset{10}}));
    }
    void report(const PushOutcome& outcome) { complete(0, std::vector{outcome}); }

    test::ManualClock clock_;
    UnavailableDatabase database_;
    PushParts parts_{clock_, database_};
    DedupCache cache_{parts_.ticker, clock_, {.bytes = 4096}};
    GroupCommit commits_{parts_.with(std::bind_front(&GroupCommitTest::append, this), &cache_),
                         {.limits = {.flush_segments = 4,
                                     .flush_bytes = 600'000,
                                     .max_flushes = 2,
                                     .max_pending_bytes = 2'000'000}}};
    std::string tenant_{kDefaultTenant}; ///< of the next push
    std::vector<Statement> running_;
    std::map<std::string, PushItemResult> results_;
    const std::string large_ = std::string(300'000, '1');
};

TEST_F(GroupCommitTest, RequestsStartAtOnceWhileAPermitIsFreeAndThenShareAFlush) {
    push("a", "1");
    push("b", "2");
    push("c", "3");
    push("d", "4");
    push("c", "5");
    EXPECT_THAT(running(), ElementsAre("a:1", "b:2"));
    EXPECT_TRUE(results_.empty()) << "no response before the commit";
    store();
    EXPECT_THAT(running(), ElementsAre("b:2", "c:3,5 d:4"));
    store(1);
    EXPECT_EQ(results_.at("3").offset, Offset{10});
    EXPECT_EQ(results_.at("5").offset, Offset{11});
    EXPECT_THAT(parts_.source->marks, ElementsAre("q/a*1", "q/c*2", "q/d*1"));
}

TEST_F(GroupCommitTest, APartitionHasOneFlushAtATimeAndARepeatedIdStartsTheNextSegment) {
    for (const char* id : {"1", "2", "3", "2", "4"}) {
        push("a", id);
    }
    for (const char* expected : {"a:1", "a:2,3", "a:2,4"}) {
        ASSERT_THAT(running(), ElementsAre(expected));
        store();
    }
}

TEST_F(GroupCommitTest, TheSurvivorsOfADuplicateAreStoredBeforeLaterMessages) {
    for (const char* id : {"1", "2", "3", "4"}) {
        push("a", id);
    }
    store();
    push("a", "5");
    report({.status = Status::duplicate, .repeats = {{1, Offset{7}}}});
    EXPECT_EQ(results_.at("3").status, PushStatus::duplicate);
    EXPECT_EQ(results_.at("3").offset, Offset{7});
    EXPECT_THAT(running(), ElementsAre("a:2,4"));
    store();
    EXPECT_EQ(results_.at("4").offset, Offset{11});
    EXPECT_THAT(running(), ElementsAre("a:5"));
}

TEST_F(GroupCommitTest, ALockedPartitionWaitsWithoutAPermitAndFailsAloneInTheEnd) {
    const Error timeout{Errc::transient, "lock timeout", "55P03"};
    push("locked", "1");
    report({.status = Status::locked});
    push("a", "2");
    push("b", "3");
    ASSERT_THAT(running(), ElementsAre("waiting locked:1", "a:2", "b:3"));
    store(1);
    store(1);
    complete(0, fail(timeout));
    ASSERT_THAT(running(), ElementsAre("locked:1"));
    report({.status = Status::locked});
    clock_.advance(15s);
    complete(0, fail(timeout));
    EXPECT_THAT(running(), ElementsAre());
    EXPECT_EQ(results_.at("1").error, "the partition is locked in the database; try again");
    EXPECT_EQ(results_.at("2").status, PushStatus::queued);
}

TEST_F(GroupCommitTest, ADeferredSegmentIsSentAgainAndWaitsOnlyIfTheCacheIsFull) {
    push("a", "1");
    PushOutcome deferred{.status = Status::deferred,
                         .partition_id = Uuid{{7}},
                         .window = 60s,
                         .update = {.tip = Offset{999}, .below = std::string(32, 'x')}};
    report(deferred);
    ASSERT_THAT(running(), ElementsAre("a:1"));
    EXPECT_EQ(running_[0].segments[0].verified->from, Offset{997});
    deferred.update.trusted = true;
    deferred.update.below.resize(8000);
    report(deferred);
    EXPECT_THAT(running(), ElementsAre("waiting a:1"));
}

TEST_F(GroupCommitTest, SegmentsAndFlushesAreBoundedInBytes) {
    push("x", "1");
    push("y", "2");
    push("a", "3", large_);
    push("a", "4", large_);
    push("b", "5", large_);
    push("c", "6", large_);
    store();
    EXPECT_THAT(running(), ElementsAre("y:2", "a:3 b:5"));
}

TEST_F(GroupCommitTest, AFlushIsBoundedInSegments) {
    for (const char* name : {"x", "y", "a", "b", "c", "d", "e"}) {
        push(name, name);
    }
    store();
    EXPECT_THAT(running(), ElementsAre("y:y", "a:a b:b c:c d:d"));
}

TEST_F(GroupCommitTest, ADuplicateOutcomeThatNamesNoFrameIsAnErrorAndNotALoop) {
    push("a", "1");
    report({.status = Status::duplicate});
    EXPECT_EQ(results_.at("1").status, PushStatus::error);
    EXPECT_THAT(running(), ElementsAre());
}

TEST_F(GroupCommitTest, RequestsBeyondThePendingLimitAreRejectedUntilThereIsRoom) {
    for (int i = 1; i <= 8; ++i) {
        push("a", std::to_string(i), large_);
    }
    ASSERT_EQ(results_.size(), 1u);
    EXPECT_EQ(results_.at("8").cause, Errc::overloaded);
    store();
    push("a", "9", large_);
    EXPECT_FALSE(results_.contains("9"));
}

TEST_F(GroupCommitTest, ATenantAtThePendingLimitLeavesRoomForOthers) {
    for (int i = 0; i < 8; ++i) {
        push("a", std::to_string(i), large_);
    }
    ASSERT_EQ(results_.at("7").cause, Errc::overloaded);
    tenant_ = "other";
    push("b", "8", large_);
    store(1);
    EXPECT_EQ(results_.at("8").status, PushStatus::queued);
}

TEST_F(GroupCommitTest, TenantsTakeTurnsInAFlush) {
    for (const char* name : {"a", "b", "c", "d", "e", "f"}) {
        push(name, name, large_);
    }
    tenant_ = "other";
    push("z", "z");
    store();
    EXPECT_THAT(running(), ElementsAre("b:b", "c:c z:z d:d"));
}

TEST_F(GroupCommitTest, EachTenantWaitsForLocksInAFlushOfItsOwn) {
    const auto push_to_locked = [&](const std::string& tenant, const std::string& name) {
        tenant_ = tenant;
        push(name, name);
        complete(running_.size() - 1, std::vector{PushOutcome{.status = Status::locked}});
    };
    push_to_locked("first", "a");
    push_to_locked("first", "b");
    push_to_locked("second", "c");
    push_to_locked("third", "d");
    ASSERT_THAT(running(), ElementsAre("waiting a:a", "waiting c:c"));
    store();
    ASSERT_THAT(running(), ElementsAre("waiting c:c", "waiting d:d"));
    store();
    EXPECT_THAT(running(), ElementsAre("waiting d:d", "waiting b:b"));
}

TEST_F(GroupCommitTest, ARequestThatWaitedTooLongIsNotStored) {
    push("a", "1");
    push("a", "2");
    clock_.advance(30s);
    push("a", "3");
    store();
    EXPECT_THAT(running(), ElementsAre("a:3"));
    store();
    EXPECT_EQ(results_.at("2").cause, Errc::unavailable);
}

} // namespace
} // namespace queen::broker
