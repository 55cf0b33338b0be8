#include "broker/push/hash_window.hpp"
#include "core/broker/push/random_hashes.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;

TEST(HashWindow, FindsEveryHashInItsRangeWhileItGrowsExpiresAndShrinks) {
    std::mt19937_64 random(1);
    const std::int64_t first = (std::int64_t{1} << 32) - 50'000; // the stored 32 bits wrap around
    WallTime now{24h};
    std::string all = random_hashes(random, 1000);
    HashWindow window(Offset{first + 999}, now);
    window.prepend(all);
    std::size_t largest = 0;
    for (int second = 0; second < 200; ++second) {
        const auto hashes = random_hashes(random, 1 + random() % (second < 100 ? 4000 : 10));
        all += hashes;
        window.append(hashes, now += 1s, 60s);
        largest = std::max(largest, window.size());
        if (second % 20 == 0) {
            const auto found = window.find(all);
            ASSERT_EQ(found.size(), window.size());
            ASSERT_EQ(found.front().value(), window.from().value() + 1);
            ASSERT_EQ(found.back().value(), first + std::ssize(all) / 16 - 1);
        }
        ASSERT_THAT(window.find(hashes.substr(hashes.size() - 16)),
                    testing::Contains(window.upto()));
        ASSERT_LE(window.bytes(), window.size() * 32 + 2048);
    }
    EXPECT_GT(largest, 100'000u);
    EXPECT_LT(window.size(), 640u);
}

TEST(HashWindow, KeepsAHashUntilItsWindowHasPassed) {
    std::mt19937_64 random(2);
    const auto old = random_hashes(random, 1);
    HashWindow window(Offset{-1}, {});
    window.append(old, WallTime{100s}, 60s);
    window.append(random_hashes(random, 1), WallTime{160s}, 60s);
    EXPECT_THAT(window.find(old), testing::ElementsAre(Offset{0}));
    window.append(old, WallTime{161s}, 60s);
    EXPECT_THAT(window.find(old), testing::ElementsAre(Offset{2}));
    EXPECT_EQ(window.from(), Offset{0});
}

TEST(HashWindow, RarelyReturnsAnOffsetForAnUnknownHash) {
    std::mt19937_64 random(3);
    HashWindow window(Offset{-1}, {});
    window.append(random_hashes(random, 100'000), {}, 60s);
    EXPECT_LT(window.find(random_hashes(random, 100'000)).size(), 20u);
}

} // namespace
} // namespace queen::broker
