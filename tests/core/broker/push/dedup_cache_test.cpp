#include "broker/push/dedup_cache.hpp"
#include "core/broker/push/random_hashes.hpp"
#include "support/manual_clock.hpp"
#include "support/manual_ticker.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <thread>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;

// The protocol with the real database is tested in tests/sql/dedup_property_test.cpp.
class DedupCacheTest : public testing::Test {
protected:
    static constexpr std::size_t kBudget = 1u << 20;

    std::string hashes(std::size_t count) { return random_hashes(random_, count); }

    /// The result of a database that trusts every range, if nobody else has pushed.
    PushOutcome stored_after(const VerifiedRange& range) const {
        PushOutcome outcome{.base = Offset{range.upto.value() + 1},
                            .created_at = now_,
                            .window = window_,
                            .update = {range.partition_id.known(), range.upto, range.at}};
        outcome.partition_id.bytes[0] = 1;
        return outcome;
    }
    bool push(const std::string& key, const std::string& segment) {
        const auto range = cache_.verify(key, segment);
        return cache_.learn(key, segment, range, stored_after(range));
    }
    void pass(std::chrono::seconds time) {
        ticker_.advance(time);
        now_ += time;
    }

    test::ManualClock clock_;
    test::ManualTicker ticker_{clock_};
    std::atomic<int> warnings_ = 0;
    DedupCache cache_{ticker_, clock_, {kBudget, [this](const std::string&) { ++warnings_; }}};
    std::chrono::seconds window_{3600};
    WallTime now_{24h};
    std::mt19937_64 random_{1};
};

TEST_F(DedupCacheTest, OnePushIsEnoughToVerifyTheNext) {
    const auto first = hashes(3);
    EXPECT_EQ(cache_.verify("p", first), VerifiedRange{});
    push("p", first);
    const auto range = cache_.verify("p", hashes(1) + first.substr(16, 16));
    EXPECT_TRUE(range.partition_id.known());
    EXPECT_EQ(range, (VerifiedRange{range.partition_id, Offset{-1}, Offset{2}, now_, {Offset{1}}}));
}

TEST_F(DedupCacheTest, TheRangeGrowsInBothDirectionsFromReturnedHashes) {
    const auto old = hashes(1), older = hashes(1), foreign = hashes(1), own = hashes(1);
    auto outcome = stored_after({.upto = Offset{9}, .at = now_});
    outcome.status = PushOutcome::Status::deferred;
    outcome.update.below = old;
    ASSERT_TRUE(cache_.learn("p", own, {}, outcome));

    const auto range = cache_.verify("p", own);
    EXPECT_THAT(range.suspects, ElementsAre()) << "a deferred segment was not stored";
    outcome = stored_after({.upto = Offset{10}});
    outcome.update = {true, Offset{10}, now_, foreign, older};
    ASSERT_TRUE(cache_.learn("p", own, range, outcome));
    std::int64_t offset = 8;
    for (const auto& hash : {older, old, foreign, own}) {
        EXPECT_THAT(cache_.verify("p", hash).suspects, ElementsAre(Offset{offset++}));
    }
}

TEST_F(DedupCacheTest, ASegmentBeyondAGapOrForAnOlderRangeIsNotAdded) {
    push("p", hashes(1));
    const auto range = cache_.verify("p", "");
    auto outcome = stored_after(range);
    outcome.base = Offset{5};
    cache_.learn("p", hashes(1), range, outcome);
    EXPECT_EQ(cache_.verify("p", ""), range);

    push("p", hashes(1));
    outcome.update.above = hashes(4);
    cache_.learn("p", hashes(1), range, outcome);
    EXPECT_EQ(cache_.verify("p", "").upto, Offset{1});
}

TEST_F(DedupCacheTest, ARangeThatIsNotTrustedIsReplaced) {
    const auto lost = hashes(5);
    push("p", lost);
    cache_.learn("p", hashes(1), cache_.verify("p", ""), stored_after({}));
    EXPECT_EQ(cache_.verify("p", lost).upto, Offset{0});
    EXPECT_THAT(cache_.verify("p", lost).suspects, ElementsAre());
    EXPECT_EQ(cache_.stats().disbelieved, 1u);
}

TEST_F(DedupCacheTest, AWindowOfZeroCostsNothingAndFreesWhatWasHeld) {
    push("p", hashes(200));
    EXPECT_GT(cache_.stats().bytes, 0u);
    window_ = 0s;
    push("p", hashes(200));
    push("p", hashes(200));
    EXPECT_EQ(cache_.stats().bytes, 0u);
    EXPECT_EQ(cache_.stats().partitions, 0u);
}

TEST_F(DedupCacheTest, SizesAreFlatOverManyWindowsAndIdlePartitionsAreFreed) {
    window_ = 60s;
    for (int second = 0; second < 600; ++second) {
        push("p", hashes(100));
        pass(1s);
        ASSERT_LE(cache_.stats().hashes, 6300u);
        ASSERT_LE(cache_.stats().bytes, 6300u * 17);
    }
    pass(5min);
    EXPECT_EQ(cache_.stats().bytes, 0u);
    EXPECT_EQ(ticker_.pending(), 0u);
}

TEST_F(DedupCacheTest, SmallWindowsAreFreedAfterFiveIdleMinutesAndLargeOnesAreKept) {
    push("large", hashes(1'000));
    push("small", hashes(10));
    pass(4min);
    push("recent", hashes(1));
    EXPECT_EQ(cache_.stats().hashes, 1'011u);
    pass(2min);
    EXPECT_EQ(cache_.stats().hashes, 1'001u);
}

TEST_F(DedupCacheTest, OlderHashesAreLoadedOnlyIntoFreeRoom) {
    push("a", hashes(40'000));
    const auto older = hashes(40'000);
    auto outcome = stored_after({.upto = Offset{39'999}});
    outcome.status = PushOutcome::Status::deferred;
    outcome.update.below = older;
    EXPECT_FALSE(cache_.verify("b", "").cache_full);
    EXPECT_FALSE(cache_.learn("b", "", {}, outcome));

    const auto range = cache_.verify("b", older.substr(older.size() - 16));
    EXPECT_TRUE(range.cache_full);
    EXPECT_THAT(range.suspects, ElementsAre(Offset{39'999}));
    EXPECT_NEAR(static_cast<double>(range.from.value()), 14'500, 100);
    EXPECT_EQ(cache_.verify("a", "").from, Offset{-1});
    EXPECT_EQ(warnings_, 1);
}

TEST_F(DedupCacheTest, AFullCacheForgetsOnlyAsManyHashesAsArrive) {
    push("p", hashes(70'000));
    for (int i = 0; i < 1'000; ++i) {
        const auto from = cache_.verify("p", "").from;
        const auto segment = hashes(100);
        push("p", segment);
        const auto range = cache_.verify("p", segment);
        ASSERT_LE(range.from.value() - from.value(), 110);
        ASSERT_GE(range.suspects.size(), 100U);
    }
    EXPECT_EQ(cache_.stats().evictions, 0U);
    EXPECT_EQ(warnings_, 1);
}

TEST_F(DedupCacheTest, AWindowInUseKeepsItsRoomAndAnIdleOneGivesItUp) {
    push("a", hashes(40'000));
    push("b", hashes(40'000));
    EXPECT_EQ(cache_.verify("a", "").from, Offset{-1});
    const auto from = cache_.verify("b", "").from;
    EXPECT_GT(from, Offset{14'000});
    pass(61s);
    push("b", hashes(10'000));
    EXPECT_EQ(cache_.verify("b", "").from, from);
    EXPECT_NEAR(static_cast<double>(cache_.verify("a", "").from.value()), 10'000, 10);
}

TEST_F(DedupCacheTest, GeneratedIdsAreCachedOnlyWhileClientsSendIdsToo) {
    const auto push_generated = [&] {
        const auto segment = hashes(100);
        const auto range = cache_.verify("p", segment, true);
        cache_.learn("p", segment, range, stored_after(range));
    };
    push_generated();
    push_generated();
    EXPECT_TRUE(cache_.verify("p", "", true).partition_id.known());
    EXPECT_EQ(cache_.stats().hashes, 0U);

    cache_.learn("p", hashes(1), cache_.verify("p", ""), stored_after({}));
    push_generated();
    EXPECT_EQ(cache_.stats().hashes, 101U);
    for (int i = 0; i < 3; ++i) {
        pass(window_ / 2);
        push_generated();
    }
    EXPECT_EQ(cache_.stats().hashes, 0U);
    EXPECT_EQ(cache_.stats().disbelieved, 0U);
}

TEST_F(DedupCacheTest, NeitherOneWindowNorManyPartitionsGrowWithoutBound) {
    for (int i = 0; i < 10'000; ++i) {
        i < 200 ? push("p", hashes(1000)) : push(std::to_string(i), hashes(1));
        ASSERT_LE(cache_.stats().bytes, kBudget * 5 / 4);
    }
    EXPECT_GT(cache_.stats().evictions, 0u);
}

TEST_F(DedupCacheTest, ThreadsPushAtOnce) {
    push("first", hashes(1));
    std::vector<std::jthread> threads;
    for (unsigned seed = 0; seed < 4; ++seed) {
        threads.emplace_back([this, seed] {
            std::mt19937_64 random(seed);
            for (int i = 0; i < 500; ++i) {
                push(std::to_string(seed), random_hashes(random, 10));
            }
        });
    }
    threads.clear();
    EXPECT_EQ(cache_.stats().hashes, 20'001u);
}

} // namespace
} // namespace queen::broker
