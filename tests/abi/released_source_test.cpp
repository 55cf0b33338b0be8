// Code that was valid with the ABI 1.1 or 1.2 headers must still compile and mean the same.
#include <queen/plugin/ranked_source.hpp>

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

TEST(ReleasedSource, TakeAndTheRankingStructsKeepTheirBindings) {
    const Take take{{}, 1, 2, 3, 4};
    const auto& [scope, round, partitions, messages, limit] = take;
    EXPECT_EQ(&scope, &take.scope);
    EXPECT_EQ(std::tuple(round, partitions, messages, limit), std::tuple(1U, 2U, 3U, 4U));

    const auto [name, weight] = Share{"gold", 4};
    EXPECT_EQ(std::tuple(name, weight), std::tuple("gold", 4U));
    const auto [max_wait, reseed_interval] = RankedOptions{1s, 2s};
    EXPECT_EQ(max_wait + reseed_interval, 3s);
}

TEST(ReleasedSource, ARankingStillNeedsOnlyAbi12) {
    static_assert(detail::kRankedMinor<RankedSource> == 2);
    static_assert(detail::kRankedMinor<WithholdingSource> == 3);
    // A newly built plugin must accept the shorter table of an older broker.
    static constexpr queen_host_candidates old_table{
        offsetof(queen_host_candidates, wake_consumer),
        0,
        [](const queen_host* self, const queen_queue*, const queen_str*, std::uint64_t) {
            ++*static_cast<int*>(self->self);
        },
        nullptr,
        nullptr,
        nullptr};
    int wakes = 0;
    queen_host old_broker{};
    old_broker.size = sizeof old_broker;
    old_broker.self = &wakes;
    old_broker.extension = [](const queen_host*, const char*) -> const void* { return &old_table; };
    Host(&old_broker).wake_consumer({}, "worker");
    EXPECT_EQ(wakes, 1);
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
