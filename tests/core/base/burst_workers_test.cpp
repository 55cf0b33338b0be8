#include "base/burst_workers.hpp"
#include "support/manual_clock.hpp"
#include "support/manual_ticker.hpp"
#include "support/manual_workers.hpp"

#include <gmock/gmock.h>

#include <memory>
#include <stdexcept>

namespace queen {
namespace {

using namespace std::chrono_literals;

class BurstWorkersTest : public testing::Test {
protected:
    std::size_t worker_tasks_in_a_second() {
        ticker_.advance(1s);
        return workers_.run_all();
    }
    void post_counting() {
        burst_->post([this] { ++ran_; });
    }

    test::ManualClock clock_;
    test::ManualTicker ticker_{clock_};
    test::ManualWorkers workers_;
    std::unique_ptr<BurstWorkers> burst_ =
        std::make_unique<BurstWorkers>(workers_, ticker_, clock_);
    std::size_t ran_ = 0;
};

TEST_F(BurstWorkersTest, TimersOfOneInstantShareWorkerTasks) {
    constexpr auto kTimers = 2 * BurstWorkers::kTasksPerRun + 1;
    for (std::size_t i = 0; i < kTimers; ++i) {
        ticker_.at(clock_.now() + 1s, [this] { post_counting(); });
    }
    EXPECT_EQ(worker_tasks_in_a_second(), 3u);
    EXPECT_EQ(ran_, kTimers);
}

TEST_F(BurstWorkersTest, ATaskPostedByARunningTaskStartsANewBurst) {
    burst_->post([this] { post_counting(); });
    worker_tasks_in_a_second();
    EXPECT_EQ(ran_, 0u);
    worker_tasks_in_a_second();
    EXPECT_EQ(ran_, 1u);
}

TEST_F(BurstWorkersTest, AnExceptionLosesNoOtherTask) {
    burst_->post([] { throw std::runtime_error("failed"); });
    post_counting();
    EXPECT_THROW(worker_tasks_in_a_second(), std::runtime_error);
    EXPECT_EQ(ran_, 1u);
}

TEST_F(BurstWorkersTest, PendingTasksOutliveTheObject) {
    post_counting();
    burst_.reset();
    worker_tasks_in_a_second();
    EXPECT_EQ(ran_, 1u);
}

} // namespace
} // namespace queen
