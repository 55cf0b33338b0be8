#include "base/await.hpp"
#include "broker/candidates/source_threads.hpp"

#include <gtest/gtest.h>

#include <future>

namespace queen::broker {
namespace {

Task<std::thread::id> thread_of(SourceThreads& threads, std::string source,
                                std::shared_future<void> reply = {}) {
    co_await threads.enter(source);
    if (reply.valid()) {
        reply.wait();
    }
    co_return std::this_thread::get_id();
}

TEST(SourceThreads, AWaitForOneSourceHoldsOnlyTheTasksOfThatSource) {
    SourceThreads threads;
    std::promise<void> reply;
    auto first = start(thread_of(threads, "slow", reply.get_future()));
    auto second = start(thread_of(threads, "slow"));
    const auto other = start(thread_of(threads, "fast")).get();
    EXPECT_EQ(second.wait_for(std::chrono::seconds(0)), std::future_status::timeout);
    reply.set_value();
    const auto slow = first.get();
    EXPECT_EQ(second.get(), slow);
    EXPECT_NE(other, slow);
    EXPECT_NE(slow, std::this_thread::get_id());
}

TEST(SourceThreads, ClosingRunsWhatWaitsAndLeavesLaterTasksOnTheirThread) {
    SourceThreads threads;
    auto before = start(thread_of(threads, "slow"));
    threads.close();
    EXPECT_EQ(before.wait_for(std::chrono::seconds(0)), std::future_status::ready);
    EXPECT_EQ(start(thread_of(threads, "slow")).get(), std::this_thread::get_id());
}

} // namespace
} // namespace queen::broker
