#include "base/response_budget.hpp"

#include <gtest/gtest.h>

#include <vector>

namespace queen {
namespace {

constexpr std::int64_t kMiB = 1 << 20;

TEST(ResponseBudget, EachReservationGetsAQuarterOfWhatIsFree) {
    ResponseBudget budget(256 * kMiB);
    EXPECT_EQ(budget.reserve(kMiB).bytes(), kMiB);
    auto first = budget.reserve(100 * kMiB);
    EXPECT_EQ(first.bytes(), 64 * kMiB);
    EXPECT_EQ(budget.reserve(100 * kMiB).bytes(), 48 * kMiB);
    first.shrink_to(16 * kMiB);
    EXPECT_EQ(budget.reserve(100 * kMiB).bytes(), 60 * kMiB);
    first = {};
    const auto sending = budget.charge(128 * kMiB);
    EXPECT_EQ(budget.reserve(100 * kMiB).bytes(), 32 * kMiB);
}

TEST(ResponseBudget, ConcurrentReservationsAloneNeverForceTinyBatches) {
    ResponseBudget budget(256 * kMiB);
    std::vector<ResponseBudget::Reservation> running;
    for (int i = 0; i < 1000; ++i) {
        running.push_back(budget.reserve(64 * kMiB));
    }
    EXPECT_EQ(running.back().bytes(), kMiB);
    const auto sending = budget.charge(300 * kMiB);
    EXPECT_EQ(budget.reserve(64 * kMiB).bytes(), 8 << 10);
}

TEST(ResponseBudget, AResponseFitsIfThereIsRoomOrIfItIsAlone) {
    ResponseBudget budget(10 * kMiB);
    auto alone = budget.try_charge(11 * kMiB);
    EXPECT_TRUE(alone);
    EXPECT_TRUE(budget.exceeded());
    alone.reset();
    const auto first = budget.try_charge(6 * kMiB);
    EXPECT_FALSE(budget.try_charge(5 * kMiB));
    EXPECT_TRUE(budget.try_charge(4 * kMiB));
    EXPECT_EQ(budget.sending(), 6 * kMiB);
    EXPECT_FALSE(budget.exceeded());
}

} // namespace
} // namespace queen
