// Code that was valid with the ABI 1.1 headers must still compile and mean the same.
#include <queen/plugin/candidates.hpp>

#include <gtest/gtest.h>

namespace queen::plugin {
namespace {

using namespace std::chrono_literals;

TEST(ReleasedSource, StructuredBindingsNameTheOriginalMembers) {
    const ReseedRow row{"p", {}};
    const auto& [name, id] = row;
    EXPECT_EQ(&name, &row.partition);
    EXPECT_EQ(&id, &row.partition_id);

    Verdict verdict;
    auto& [token, partition, partition_id, kind, drained, frames, until] = verdict;
    EXPECT_EQ(&token, &verdict.token);
    EXPECT_EQ(&partition, &verdict.partition);
    EXPECT_EQ(&partition_id, &verdict.partition_id);
    EXPECT_EQ(&kind, &verdict.kind);
    EXPECT_EQ(&drained, &verdict.drained);
    EXPECT_EQ(&frames, &verdict.frames);
    EXPECT_EQ(&until, &verdict.until);
}

TEST(ReleasedSource, StructuredBindingsTakeTemporariesApart) {
    const auto [delay, window, read_at] = QueueConfig{1s, 2s, SteadyTime(3s)};
    EXPECT_EQ(delay, 1s);
    EXPECT_EQ(window, 2s);
    EXPECT_EQ(read_at, SteadyTime(3s));

    auto [pick, holds_window, held, cookie] =
        Selection{Pick::names, true, 4s, std::make_unique<Cookie>()};
    EXPECT_EQ(pick, Pick::names);
    EXPECT_TRUE(holds_window);
    EXPECT_EQ(held, 4s);
    const std::unique_ptr<Cookie> moved = std::move(cookie);
    EXPECT_NE(moved, nullptr);
}

} // namespace
} // namespace queen::plugin
