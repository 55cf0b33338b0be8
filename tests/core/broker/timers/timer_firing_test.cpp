#include "base/await.hpp"
#include "core/broker/timers/timers_fixture.hpp"
#include "model/frame.hpp"
#include "model/hash.hpp"
#include "model/segment.hpp"

namespace queen::broker {
namespace {

using namespace std::chrono_literals;
using plugin::TimerBatch;
using plugin::TimerOutcome;
using plugin::TimerResult;
using testing::ElementsAre;
using testing::IsEmpty;
using Indexes = std::vector<std::uint32_t>;

constexpr plugin::TimerShards kAllShards = ~plugin::TimerShards{0};
const Error kOutage{Errc::unavailable, "no database", {}};

/// Keeps a copy of its last answer.
struct RecordingDriver final : plugin::TimerDriver {
    explicit RecordingDriver(const test::RecordingSource& marked) : source(marked) {}
    void stop() override {}
    void scheduled(SteadyTime /*earliest*/) override {}
    void answered(plugin::TimerCall /*call*/, const plugin::TimerAnswer& answer) override {
        last = answer;
        rows.clear();
        for (const auto& segment : answer.segments) {
            rows.push_back(segment.rows);
        }
        results.assign(answer.results.begin(), answer.results.end());
        marks = source.marks;
    }
    SteadyTime tick(SteadyTime now) override { return now; }

    const test::RecordingSource& source;
    plugin::TimerAnswer last; ///< its views are not valid
    Indexes rows;             ///< of each segment
    std::vector<TimerResult> results;
    std::vector<std::string> marks; ///< what had been announced by then
};

class TimerFiringTest : public TimersFixture {
protected:
    TimerBatch claim(std::vector<TimerOp> ops) {
        schedule(std::move(ops));
        EXPECT_TRUE(firing_.claim(1, kAllShards, 30s, 200, 200));
        database_.complete_all();
        return driver_->last.batch;
    }
    TimerOutcome fire(TimerBatch batch, const Indexes& segments) {
        EXPECT_TRUE(firing_.fire(1, batch, segments));
        database_.complete_all();
        return driver_->last.outcome;
    }
    void release(TimerBatch batch) {
        firing_.release(batch);
        database_.complete_all();
    }
    void advance(Nanoseconds by) {
        ticker_.advance(by);
        workers_.run_all();
    }
    std::string claimed() { return waiting("claim_token is not null"); }

    std::shared_ptr<RecordingDriver> driver_ = std::make_shared<RecordingDriver>(*source_);
    TimerFiring firing_{services(), driver_};
};

TEST(TimerPacking, EachDestinationGetsOneSegmentInTheOrderOfTheClaim) {
    std::vector<ClaimedTimer> rows(3);
    rows[0].transaction_id = "first";
    rows[0].payload = "1";
    rows[1].partition = "other";
    rows[1].encrypted = true;
    rows[1].producer_sub = "alice";
    rows[2].transaction_id = "second";
    rows[2].message_id = test::uuid_of(9);
    rows[2].payload = compress_segment("2");
    rows[2].payload_zstd = true;
    const auto segments = pack_claim(rows, 1000, 3, nullptr).segments;
    ASSERT_EQ(segments.size(), 2U);
    EXPECT_EQ(segments[0].hashes, std::string(hash_transaction_id("first").view()) +
                                      std::string(hash_transaction_id("second").view()));
    auto bytes = decompress_segment(segments[0].blob).value();
    auto frames = parse_frames(bytes).value();
    EXPECT_EQ(frames.at(0).transaction_id, "first");
    EXPECT_EQ(frames.at(1).payload, "2");
    EXPECT_EQ(frames.at(1).message_id, test::uuid_of(9));
    bytes = decompress_segment(segments[1].blob).value();
    frames = parse_frames(bytes).value();
    EXPECT_TRUE(frames.at(0).encrypted);
    EXPECT_EQ(frames.at(0).producer_sub, "alice");
}

TEST(TimerPacking, ATimerThatIsOlderThanItsQueuesEncryptionIsEncrypted) {
    const auto cipher = Cipher::from_hex(std::string(64, 'a'));
    ASSERT_TRUE(cipher);
    std::vector<ClaimedTimer> rows(2);
    rows[0].payload = compress_segment("1");
    rows[0].payload_zstd = true;
    rows[0].must_encrypt = true;
    rows[1].payload = "2";
    const auto segments = pack_claim(rows, 1000, 3, &cipher.value()).segments;
    const auto bytes = decompress_segment(segments.at(0).blob).value();
    const auto frames = parse_frames(bytes).value();
    EXPECT_TRUE(frames.at(0).encrypted);
    EXPECT_EQ(cipher.value().open(frames.at(0).payload).value_or("not an envelope"), "1");
    EXPECT_FALSE(frames.at(1).encrypted);
    EXPECT_EQ(frames.at(1).payload, "2");
}

TEST_F(TimerFiringTest, FiredSegmentsAreAnnouncedBeforeTheAnswerAndStaleOnesAreNot) {
    const auto batch = claim({timer("a"), timer("b", "stale"), timer("c")});
    EXPECT_THAT(driver_->rows, ElementsAre(2, 1));
    database_.sql("delete from queen.log_timers where timer_key = 'b'");
    fire(batch, {0, 1});
    EXPECT_THAT(driver_->results, ElementsAre(TimerResult::fired, TimerResult::stale));
    EXPECT_THAT(driver_->marks, ElementsAre("q/p*2"));
    EXPECT_THAT(source_->origins, ElementsAre(plugin::Origin::timer));
    EXPECT_EQ(metrics_.stale.value(), 1U);
}

TEST_F(TimerFiringTest, ExhaustedTimersAreDeadLetteredOnce) {
    const auto batch = claim({timer("a")});
    ASSERT_TRUE(firing_.fail(1, batch, Indexes{0}, 1s, "why", true, 1));
    database_.complete_all();
    EXPECT_EQ(driver_->last.exhausted, 1U);
    for (const unsigned expected : {1U, 0U}) {
        ASSERT_TRUE(firing_.dead_letter(1, batch, 1));
        database_.complete_all();
        EXPECT_EQ(driver_->last.rows, expected);
    }
}

TEST_F(TimerFiringTest, NothingIsClaimedOrFiredWhileFiringIsOff) {
    const auto batch = claim({timer("a")});
    enabled_ = false;
    EXPECT_EQ(fire(batch, {0}), TimerOutcome::paused);
    EXPECT_EQ(claim({timer("b", "other")}), 0U);
    EXPECT_EQ(driver_->last.outcome, TimerOutcome::paused);
    EXPECT_EQ(claimed(), "a");
}

TEST_F(TimerFiringTest, TimersBeyondTheSizeOfABatchAreRequeuedAndLaterClaimsAdapt) {
    std::vector<TimerOp> large;
    const auto payload = compress_segment(std::string(TimerFiring::kBatchBytes / 2, '1'));
    for (const char* key : {"a", "b", "c"}) {
        large.push_back(timer(key));
        large.back().payload = payload;
        large.back().payload_zstd = true;
    }
    claim(large);
    EXPECT_EQ(claimed(), "a b");
    EXPECT_EQ(waiting("claimed_until is null and attempts = 0"), "c");

    std::vector<TimerOp> small;
    for (const char* key : {"1", "2", "3", "4", "5", "6", "7"}) {
        small.push_back(timer(key, key));
    }
    claim(small);
    EXPECT_EQ(driver_->rows.size(), 2U) << "as many as fitted";
    claim({});
    EXPECT_EQ(driver_->rows.size(), 4U) << "twice as many";
}

TEST_F(TimerFiringTest, AReleaseRequeuesOnlyUnfinishedTimersAndDelaysThoseWhoseFireFailed) {
    const auto batch = claim({timer("fired", "1"), timer("failed", "2"), timer("untouched", "3")});
    fire(batch, {0});
    ASSERT_TRUE(firing_.fire(1, batch, Indexes{1}));
    database_.fail("timers_fire", kOutage);
    release(batch);
    EXPECT_EQ(claimed(), "");
    EXPECT_EQ(waiting("claimed_until is null"), "untouched");
    EXPECT_EQ(waiting("attempts = 0"), "failed untouched");
    EXPECT_FALSE(firing_.fire(1, batch, Indexes{2}));
}

TEST_F(TimerFiringTest, AFinishedBatchIsReleasedWithoutAStatement) {
    const auto batch = claim({timer("a")});
    fire(batch, {0});
    firing_.release(batch);
    EXPECT_THAT(database_.waiting(), IsEmpty());
}

TEST_F(TimerFiringTest, ABatchThatIsReleasedDuringAFireWaitsForItAndALostResultFiresOnce) {
    const auto batch = claim({timer("a")});
    ASSERT_TRUE(firing_.fire(1, batch, Indexes{0}));
    firing_.release(batch);
    EXPECT_THAT(database_.waiting(), ElementsAre("timers_fire"));
    database_.commit();
    database_.fail("timers_fire", kOutage);
    EXPECT_THAT(database_.waiting(), ElementsAre("timers_fail"));
    database_.complete_all();
    EXPECT_EQ(waiting(), "");
    EXPECT_EQ(stored(), "1");
}

TEST_F(TimerFiringTest, ARequeueIsRetriedUntilTheLeaseEnds) {
    firing_.release(claim({timer("a")}));
    for (bool locked = false; !database_.waiting().empty(); locked = !locked) {
        if (locked) {
            database_.substitute("timers_fail",
                                 "select 0, '{}'::uuid[], '{}'::text[], '{}'::text[], 1");
        } else {
            database_.fail("timers_fail", kOutage);
        }
        advance(500ms);
    }
    EXPECT_EQ(database_.submitted("timers_fail"), 60U) << "twice a second for 30 s";
}

TEST_F(TimerFiringTest, ARequeueThatFailsPermanentlyIsNotRetried) {
    firing_.release(claim({timer("a")}));
    database_.fail("timers_fail", {Errc::store_failed, "no such column", "42703"});
    advance(1s);
    EXPECT_THAT(database_.waiting(), IsEmpty());
}

TEST_F(TimerFiringTest, AnExceptionIsAnsweredAsATransientFailure) {
    source_->throws = true;
    EXPECT_EQ(fire(claim({timer("a")}), {0}), TimerOutcome::transient);
    EXPECT_TRUE(start(firing_.stop()).wait_for(0s) == std::future_status::ready);
}

TEST_F(TimerFiringTest, AStopRequeuesHeldTimersLateClaimsAndPausedRequeues) {
    const auto held = claim({timer("held", "1")});
    firing_.release(claim({timer("paused", "2")}));
    database_.fail("timers_fail", kOutage);
    schedule({timer("late", "3")});
    ASSERT_TRUE(firing_.claim(1, kAllShards, 30s, 200, 200));

    const auto stopped = start(firing_.stop());
    EXPECT_FALSE(firing_.due(1, kAllShards, 1));
    EXPECT_FALSE(firing_.claim(1, kAllShards, 1s, 1, 1));
    EXPECT_FALSE(firing_.fire(1, held, Indexes{0}));
    database_.complete_all();
    EXPECT_EQ(driver_->last.batch, 0U);
    EXPECT_TRUE(stopped.wait_for(0s) == std::future_status::timeout);
    workers_.run_all();
    database_.complete_all();
    EXPECT_TRUE(stopped.wait_for(0s) == std::future_status::ready);
    EXPECT_EQ(waiting("claim_token is null"), "held late paused");
}

TEST_F(TimerFiringTest, DueTimersAreCountedUpToTheCap) {
    ASSERT_TRUE(firing_.due(1, kAllShards, 2));
    database_.complete_all();
    EXPECT_EQ(driver_->last.next_in, Nanoseconds::max());
    schedule({timer("a"), timer("b"), timer("c")});
    ASSERT_TRUE(firing_.due(1, kAllShards, 2));
    database_.complete_all();
    EXPECT_LE(driver_->last.next_in, -1min);
    EXPECT_EQ(driver_->last.due, 2U);
    EXPECT_TRUE(metrics_.due_capped);
}

TEST(FiringMetrics, LagIsKeptForALimitedNumberOfTenants) {
    FiringMetrics metrics;
    const std::vector<Nanoseconds> late{5ms};
    for (std::size_t i = 0; i <= FiringMetrics::kMaxTenants; ++i) {
        metrics.record_lag(std::to_string(i), late, 10ms);
    }
    EXPECT_EQ(metrics.lag().size(), FiringMetrics::kMaxTenants);
    EXPECT_EQ(metrics.without_lag.value(), 1U);
    EXPECT_DOUBLE_EQ(metrics.lag().at("0").sum.count(), 0.015);
}

TEST(TimerOutcomes, ErrorsAreClassifiedByCodeAndState) {
    const auto of = [](Errc code, std::string state) {
        return timer_outcome(Error{code, "x", std::move(state)});
    };
    EXPECT_EQ(of(Errc::transient, ""), TimerOutcome::transient);
    for (const char* lost : {"40001", "40P01", "23503", "55P03"}) {
        EXPECT_EQ(of(Errc::transient, lost), TimerOutcome::contended) << lost;
        EXPECT_EQ(of(Errc::store_failed, lost), TimerOutcome::contended) << lost;
    }
    EXPECT_EQ(of(Errc::timeout, "57014"), TimerOutcome::transient);
    EXPECT_EQ(of(Errc::unavailable, ""), TimerOutcome::transient);
    EXPECT_EQ(of(Errc::corrupt, ""), TimerOutcome::transient);
    EXPECT_EQ(of(Errc::store_failed, "42883"), TimerOutcome::transient) << "while versions differ";
    EXPECT_EQ(of(Errc::store_failed, "42703"), TimerOutcome::config);
    EXPECT_EQ(of(Errc::store_failed, "22023"), TimerOutcome::permanent);
    EXPECT_EQ(of(Errc::invalid_argument, "22021"), TimerOutcome::permanent);
    EXPECT_EQ(of(Errc::invalid_argument, ""), TimerOutcome::permanent);
}

} // namespace
} // namespace queen::broker
