#include "broker/peers/readiness.hpp"
#include "broker/statistics/cluster_counts.hpp"
#include "broker/statistics/cluster_metrics.hpp"
#include "core/broker/system/system_fixture.hpp"
#include "model/uuid7.hpp"

#include <random>

namespace queen::broker {
namespace {

class ClusterMetricsTest : public SystemFixture {
protected:
    ClusterMetricsTest() { database_.sql("delete from queen.cluster_counts"); }

    void start_counting() {
        const auto read = [this] { return std::vector{std::pair{std::string("n"), count_}}; };
        start(store_cluster_counts(database_, ticker_, workers_, clock_,
                                   {Uuid7().next(), 1min, read}, stop_.get_token()));
    }
    std::string total() {
        return database_.sql("select coalesce(sum(value), 0) from queen.cluster_counts");
    }

    std::uint64_t count_ = 0;
    ClusterMetricsCache cache_{database_, ticker_, workers_, clock_};
    Readiness readiness_{database_, ticker_, clock_};
};

TEST_F(ClusterMetricsTest, EveryCountIsStoredOnceWhateverFails) {
    std::minstd_rand random(1);
    start_counting();
    for (int i = 0; i < 200; ++i) {
        count_ += random() % 3;
        pass(1min);
        if (const auto fate = random() % 4; !database_.waiting().empty() && fate > 0) {
            if (fate > 1) {
                database_.commit();
            }
            fate == 3 ? database_.complete() : database_.fail("add_counts", outage_);
        }
    }
    run();
    count_ += std::uint64_t{1} << 40;
    pass(1min);
    database_.fail("add_counts", outage_);
    ++count_;
    stop_.request_stop();
    run();
    EXPECT_TRUE(ended_);
    const Started metrics(cache_.get());
    run();
    EXPECT_EQ(metrics.result()->counts.at("n"), static_cast<std::int64_t>(count_));
}

TEST_F(ClusterMetricsTest, NothingIsSentWithoutCountsAndAStopTriesOnce) {
    start_counting();
    pass(1min);
    EXPECT_THAT(database_.waiting(), IsEmpty());
    count_ = 1;
    stop_.request_stop();
    workers_.run_all();
    database_.fail("add_counts", outage_);
    EXPECT_TRUE(ended_);
    EXPECT_EQ(total(), "0");
}

TEST_F(ClusterMetricsTest, OneReadServesAllScrapesForFiveSeconds) {
    const Started first(cache_.get());
    const Started second(cache_.get());
    run();
    ASSERT_TRUE(first.result());
    EXPECT_EQ(second.result(), first.result());
    pass(4999ms);
    EXPECT_EQ(Started(cache_.get()).result(), first.result());
    pass(1ms);
    const Started later(cache_.get());
    database_.fail("cluster_figures", outage_);
    EXPECT_FALSE(later.result());
    pass(4999ms);
    EXPECT_FALSE(Started(cache_.get()).result()) << "a failure is cached too";
    EXPECT_EQ(database_.submitted("cluster_figures"), 2u);
}

TEST_F(ClusterMetricsTest, NoScrapeWaitsLongerThanASecond) {
    const Started first(cache_.get());
    ticker_.advance(1s);
    EXPECT_FALSE(first.done()) << "it continues on a worker";
    const Started second(cache_.get());
    workers_.run_all();
    EXPECT_FALSE(first.result() || second.result());
    EXPECT_EQ(database_.complete_all(), 1u);
    EXPECT_TRUE(Started(cache_.get()).result()) << "the late result is used";
}

TEST_F(ClusterMetricsTest, ReadinessTimesOutWithoutAWorkerAndRecovers) {
    const Started first(readiness_.check());
    ticker_.advance(Readiness::kTimeout);
    EXPECT_EQ(first.result().error().code, Errc::timeout);
    EXPECT_FALSE(Started(readiness_.check()).result());
    EXPECT_EQ(database_.complete_all(), 1u);
    const Started later(readiness_.check());
    run();
    EXPECT_TRUE(later.result());
    EXPECT_EQ(ticker_.pending(), 0u);
}

} // namespace
} // namespace queen::broker
