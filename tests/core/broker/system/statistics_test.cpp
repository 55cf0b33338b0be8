#include "broker/statistics/statistics.hpp"
#include "core/broker/system/system_fixture.hpp"

namespace queen::broker {
namespace {

class StatisticsTest : public SystemFixture {
protected:
    void step(bool last) {
        database_.substitute("stats_refresh", std::string("select 2, 30, 4, ") +
                                                  (last ? "null::uuid" : "gen_random_uuid()"));
    }
    void last_refresh(const std::string& age_and_duration) {
        database_.substitute("stats_state", "select " + age_and_duration);
    }
    bool forced() { return argument("stats_refresh", 2) == 1; }

    const TaskLease lease_{clock_, SteadyTime::max(), stop_.get_token()};
    Statistics statistics_{database_, workers_, clock_, [](const std::string&) {}};
};

TEST_F(StatisticsTest, ARefreshAddsUpItsStepsAndCountsTheTimersLast) {
    const Started refresh(statistics_.refresh());
    EXPECT_TRUE(forced());
    step(false);
    pass(1500ms);
    step(true);
    database_.complete("stats_refreshed");
    database_.complete("stats_progress");
    database_.complete("stats_timers");
    EXPECT_EQ(refresh.result()->queues, 4);
    EXPECT_EQ(refresh.result()->partitions, 60);
    EXPECT_EQ(refresh.result()->written, 8);
    EXPECT_EQ(database_.sql("select took_ms from queen.stats_state_v1()"), "1500");
}

TEST_F(StatisticsTest, AFailedStepLeavesTheAgeUnchanged) {
    const Started refresh(statistics_.refresh());
    step(false);
    database_.fail("stats_refresh", outage_);
    EXPECT_FALSE(refresh.result());
    EXPECT_EQ(database_.submitted("stats_refreshed"), 0u);
}

TEST_F(StatisticsTest, CallersDuringARefreshShareTheNextOne) {
    const Started first(statistics_.refresh());
    const Started second(statistics_.refresh());
    const Started third(statistics_.refresh());
    database_.fail("stats_refresh", outage_);
    run();
    EXPECT_FALSE(first.result());
    EXPECT_TRUE(second.result() && third.result());
    EXPECT_EQ(database_.submitted("stats_refresh"), 2u);
}

TEST_F(StatisticsTest, TheTaskRestsFourTimesAsLongAsTheLastRefreshTook) {
    for (const auto& [last, refreshes] :
         {std::pair{"4999, 1000", 0u}, {"5000, 1000", 1u}, {"null::int8, 0", 2u}}) {
        const Started task(statistics_.refresh_if_due(lease_));
        last_refresh(last);
        run();
        EXPECT_TRUE(task.result());
        EXPECT_EQ(database_.submitted("stats_refreshed"), refreshes);
    }
}

TEST_F(StatisticsTest, TheEndOfTheLeaseInterruptsAScheduledRefresh) {
    const Started task(statistics_.refresh_if_due(lease_));
    last_refresh("1, 0");
    EXPECT_FALSE(forced());
    stop_.request_stop();
    step(false);
    EXPECT_EQ(task.result().error().code, Errc::shutting_down);
}

TEST_F(StatisticsTest, AClientKeepsASharedRefreshGoing) {
    const Started first(statistics_.refresh());
    const Started task(statistics_.refresh_if_due(lease_));
    last_refresh("1, 0");
    const Started client(statistics_.refresh());
    stop_.request_stop();
    run();
    EXPECT_TRUE(task.result() && client.result());
}

} // namespace
} // namespace queen::broker
