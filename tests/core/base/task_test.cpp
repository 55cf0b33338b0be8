#include "base/await.hpp"
#include "support/manual_ticker.hpp"
#include "support/manual_workers.hpp"
#include "support/started.hpp"

#include <gtest/gtest.h>

#include <stdexcept>
#include <thread>

namespace queen {
namespace {

using namespace std::chrono_literals;
using test::Started;

Task<Result<int>> later(Workers& workers, Result<int> value) {
    co_await switch_to(workers);
    co_return value;
}

Task<Result<int>> sum(Workers& workers, Result<int> first, Result<int> second) {
    QUEEN_TRY(const int a, first);
    QUEEN_TRY(const int b, later(workers, second));
    co_return a + b;
}

Task<int> throwing(Workers& workers) {
    co_await switch_to(workers);
    throw std::runtime_error("thrown");
}

template <class T>
Task<std::string> caught(Task<T> task) {
    try {
        co_await task;
    } catch (const std::runtime_error& error) {
        co_return error.what();
    }
    co_return "nothing";
}

Task<> hold(std::shared_ptr<int> value, Task<> until) {
    co_await until;
    ++*value;
}

struct Pair {
    std::shared_ptr<int> first, second;
};

Task<long> owners_later(Workers& workers, const Pair& pair, std::function<void()> /*captures*/) {
    co_await switch_to(workers);
    co_return pair.first.use_count();
}

/// Older compilers copied such temporaries bit by bit, or destroyed them twice.
Task<long> await_with_temporaries(Workers& workers, const std::shared_ptr<int>& value, bool both) {
    co_return co_await owners_later(workers, {value, both ? value : nullptr}, [copy = value] {});
}

class Tasks : public testing::Test {
protected:
    test::ManualClock clock;
    test::ManualTicker ticker{clock};
    test::ManualWorkers workers;
};

TEST_F(Tasks, TryAssignsValuesAndReturnsTheFirstError) {
    const Started good(sum(workers, 1, 2));
    const Started early(sum(workers, fail(Errc::conflict, "first"), 2));
    const Started late(sum(workers, 1, fail(Errc::timeout, "second")));
    EXPECT_FALSE(good.done());
    EXPECT_EQ(early.result().error().message, "first");
    EXPECT_EQ(workers.run_all(), 2u);
    EXPECT_EQ(good.result(), 3);
    EXPECT_EQ(late.result().error().code, Errc::timeout);
}

TEST_F(Tasks, TemporariesLastUntilTheAwaitEndsAndAreDestroyedOnce) {
    const auto value = std::make_shared<int>();
    for (const bool both : {false, true}) {
        const Started task(await_with_temporaries(workers, value, both));
        workers.run_all();
        EXPECT_EQ(task.result(), both ? 4 : 3);
        EXPECT_EQ(value.use_count(), 1);
    }
}

TEST_F(Tasks, AnExceptionReachesTheCaller) {
    const Started body(caught(throwing(workers)));
    workers.run_all();
    EXPECT_EQ(body.result(), "thrown");
    const Started start(caught(suspend([](auto) { throw std::runtime_error("at the start"); })));
    EXPECT_EQ(start.result(), "at the start");
}

TEST_F(Tasks, OnlyTheFirstResumeCounts) {
    const Started task(suspend<int>([](const Resume<int>& resume) {
        resume(1);
        resume(2);
    }));
    EXPECT_EQ(task.result(), 1);
}

TEST_F(Tasks, ADroppedResumeFreesTheTaskWithoutContinuingIt) {
    const auto value = std::make_shared<int>(0);
    {
        test::ManualWorkers stopped;
        spawn(hold(value, switch_to(stopped)));
        EXPECT_EQ(value.use_count(), 2);
    }
    EXPECT_EQ(value.use_count(), 1);
    EXPECT_EQ(*value, 0);
}

TEST_F(Tasks, ATaskThatEndsOnAnotherThreadIsFreedOnce) {
    const auto value = std::make_shared<int>(0);
    for (int i = 0; i < 1000; ++i) {
        std::jthread other;
        spawn(hold(value, suspend([&](Resume<void> resume) { other = std::jthread(resume); })));
    }
    EXPECT_EQ(value.use_count(), 1);
    EXPECT_EQ(*value, 1000);
}

TEST_F(Tasks, WhenAllKeepsTheOrderAndWaitsForEveryTask) {
    std::vector<Task<Result<int>>> tasks;
    tasks.push_back(later(workers, 1));
    tasks.push_back(later(workers, 2));
    const Started all(when_all(std::move(tasks)));
    workers.run_one(1);
    EXPECT_FALSE(all.done());
    workers.run_one();
    EXPECT_EQ(all.result().at(0), 1);
    EXPECT_EQ(all.result().at(1), 2);
    EXPECT_TRUE(Started(when_all(std::vector<Task<int>>())).result().empty());
}

TEST_F(Tasks, WhenAllThrowsOnlyAfterEveryTaskHasEnded) {
    std::vector<Task<int>> tasks;
    tasks.push_back(throwing(workers));
    tasks.push_back(throwing(workers));
    const Started all(caught(when_all(std::move(tasks))));
    workers.run_one();
    EXPECT_FALSE(all.done());
    workers.run_one();
    EXPECT_EQ(all.result(), "thrown");
}

TEST_F(Tasks, ASleepEndsOnAWorkerAtItsTimeOrWhenStopped) {
    std::stop_source stop;
    const Started full(sleep_until(ticker, workers, clock.now() + 1s));
    const Started stopped(sleep_until(ticker, workers, clock.now() + 1h, stop.get_token()));
    ticker.advance(1s);
    EXPECT_FALSE(full.done());
    stop.request_stop();
    EXPECT_EQ(workers.run_all(), 2u);
    EXPECT_TRUE(full.result());
    EXPECT_FALSE(stopped.result());
    EXPECT_EQ(ticker.pending(), 0u);
}

} // namespace
} // namespace queen
