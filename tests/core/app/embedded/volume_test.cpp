#include "app/embedded/volume.hpp"

#include <gtest/gtest.h>

namespace queen::app {
namespace {

constexpr std::int64_t kMiB = 1 << 20;
constexpr std::int64_t kGiB = 1 << 30;

TEST(Volume, TheReserveIsFivePercentAndMoreOfASmallVolume) {
    EXPECT_EQ(disk_reserve(0, 0), 48 * kMiB);
    EXPECT_EQ(disk_reserve(240 * kMiB, 0), 80 * kMiB);
    EXPECT_EQ(disk_reserve(kGiB, 0), 256 * kMiB);
    EXPECT_EQ(disk_reserve(10 * kGiB, 0), 512 * kMiB);
    EXPECT_EQ(disk_reserve(1000 * kGiB, 0), 12 * kGiB);
    EXPECT_EQ(disk_reserve(1000 * kGiB, 5 * kMiB), 5 * kMiB);
}

TEST(Volume, TheSharedBuffersAreAtMostAThirdOfTheReserve) {
    EXPECT_EQ(buffer_limit(250 * kMiB, 0), 16 * kMiB);
    EXPECT_EQ(buffer_limit(100 * kGiB, 0), kGiB);
    EXPECT_EQ(buffer_limit(1000 * kGiB, 0), 4 * kGiB);
    EXPECT_EQ(buffer_limit(30 * kGiB - kMiB, 512 * kMiB), 256 * kMiB);
}

TEST(Volume, TheSharedBuffersFollowOnlyALargeChangeOfTheRoom) {
    for (std::int64_t room = 250 * kMiB; room < 1000 * kGiB; room += room / 100) {
        const std::int64_t first = buffer_limit(room, 0);
        ASSERT_EQ(buffer_limit(room - room / 10, first), first) << room;
        ASSERT_EQ(buffer_limit(room + room / 10, first), first) << room;
    }
    EXPECT_EQ(buffer_limit(100 * kGiB, 512 * kMiB), kGiB);
}

TEST(Volume, TheWalGetsAtMostAQuarterOfTheRoom) {
    EXPECT_EQ(wal_limit(-kMiB, 0), 32 * kMiB);
    EXPECT_EQ(wal_limit(200 * kMiB, 0), 32 * kMiB);
    EXPECT_EQ(wal_limit(3 * kGiB, 0), 512 * kMiB);
    EXPECT_EQ(wal_limit(1000 * kGiB, 0), 4 * kGiB);
}

TEST(Volume, TheWalLimitFallsAtOnceAndRisesWithAMargin) {
    EXPECT_EQ(wal_limit(4 * kGiB - 1, kGiB), 512 * kMiB);
    EXPECT_EQ(wal_limit(4 * kGiB + 1, 512 * kMiB), 512 * kMiB);
    EXPECT_EQ(wal_limit(5 * kGiB, 512 * kMiB), kGiB);
}

} // namespace
} // namespace queen::app
