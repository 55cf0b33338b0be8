#include "broker/maintenance/scheduler.hpp"
#include "core/broker/system/system_fixture.hpp"

namespace queen::broker {
namespace {

class SchedulerTest : public SystemFixture {
protected:
    SchedulerTest() {
        database_.sql("delete from queen.maintenance_leases");
        scheduler_.add("sweep", 20s, [this](const TaskLease& lease) {
            return suspend<Result<void>>([this, &lease](const Resume<Result<void>>& resume) {
                lease_ = &lease;
                finish_.emplace(resume);
            });
        });
        start(scheduler_.run(stop_.get_token()));
    }

    void finish(Result<void> result) {
        (*std::exchange(finish_, std::nullopt))(std::move(result));
        run();
    }
    void run_again() {
        database_.sql("update queen.maintenance_leases set next_due_at = now()");
        pass(2s);
        run();
    }
    std::string state() {
        return database_.sql("select coalesce(holder, 'free') || case when next_due_at <= now() "
                             "then ' due' else ' later' end from queen.maintenance_leases");
    }

    std::vector<std::string> warnings_;
    Scheduler scheduler_{
        database_,
        ticker_,
        workers_,
        clock_,
        {.holder = "me", .warn = [this](const std::string& line) { warnings_.push_back(line); }}};
    const TaskLease* lease_ = nullptr;
    std::optional<Resume<Result<void>>> finish_;
};

TEST_F(SchedulerTest, RunsADueTaskAndPollsEveryTenthOfItsPeriod) {
    run();
    EXPECT_EQ(state(), "me due");
    EXPECT_TRUE(scheduler_.stats()[0].held);
    pass(10s);
    EXPECT_THAT(database_.waiting(), IsEmpty()) << "no poll during a run";
    finish({});
    EXPECT_EQ(state(), "free later");
    const auto stats = scheduler_.stats()[0];
    EXPECT_FALSE(stats.held);
    EXPECT_EQ(stats.runs, 1u);
    EXPECT_EQ(stats.duration.sum, 10s);
    pass(1999ms);
    EXPECT_THAT(database_.waiting(), IsEmpty());
    pass(1ms);
    EXPECT_THAT(database_.waiting(), ElementsAre("task_claim"));
    run();
    EXPECT_FALSE(finish_) << "it is not due";
}

TEST_F(SchedulerTest, PollIntervalsAndLeasesHaveLimits) {
    EXPECT_EQ(Scheduler::poll_interval(5s), 1s);
    EXPECT_EQ(Scheduler::poll_interval(30s), 3s);
    EXPECT_EQ(Scheduler::poll_interval(24h), 60s);
    EXPECT_EQ(Scheduler::lease_time(5s), 60s);
    EXPECT_EQ(Scheduler::lease_time(40s), 80s);
    EXPECT_EQ(Scheduler::lease_time(24h), 30min);
}

TEST_F(SchedulerTest, AFailedRegistrationIsRetried) {
    database_.fail("task_register", outage_);
    pass(2s);
    run();
    EXPECT_EQ(state(), "me due");
}

TEST_F(SchedulerTest, ARunIsInterruptedBeforeItsLeaseExpires) {
    database_.complete("task_register");
    pass(10s); // the lease is timed from before the claim
    run();
    pass(44'999ms);
    EXPECT_TRUE(lease_->check());
    pass(1ms);
    ASSERT_FALSE(lease_->check());
    finish(lease_->check());
    EXPECT_EQ(state(), "free due");
    EXPECT_EQ(scheduler_.stats()[0].failures, 0u);
    EXPECT_THAT(warnings_, IsEmpty());
}

TEST_F(SchedulerTest, FailuresReleaseTheLeaseAndAreLoggedOnce) {
    run();
    finish(fail(outage_));
    EXPECT_EQ(state(), "free later");
    run_again();
    std::exchange(finish_, std::nullopt)->raise(std::make_exception_ptr(std::runtime_error("bug")));
    run();
    EXPECT_EQ(state(), "free later");
    EXPECT_EQ(scheduler_.stats()[0].failures, 2u);
    run_again();
    finish({});
    EXPECT_THAT(warnings_, ElementsAre("maintenance task=sweep failed: down",
                                       "maintenance task=sweep recovered"));
}

TEST_F(SchedulerTest, AStopWaitsUntilTheLeaseIsReleased) {
    run();
    stop_.request_stop();
    run();
    EXPECT_FALSE(ended_);
    finish(lease_->check());
    EXPECT_TRUE(ended_);
    EXPECT_EQ(state(), "free due");
    EXPECT_EQ(ticker_.pending(), 0u);
}

TEST_F(SchedulerTest, AClaimThatReturnsAfterAStopIsReleasedUnused) {
    database_.complete("task_register");
    database_.commit("task_claim");
    stop_.request_stop();
    run();
    EXPECT_FALSE(finish_);
    EXPECT_TRUE(ended_);
    EXPECT_EQ(state(), "free due");
}

} // namespace
} // namespace queen::broker
