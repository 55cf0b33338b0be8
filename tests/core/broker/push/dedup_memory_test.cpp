// The dedup cache when memory ends in the middle of a change.
#include "broker/push/dedup_cache.hpp"
#include "core/broker/push/random_hashes.hpp"
#include "support/manual_clock.hpp"
#include "support/manual_ticker.hpp"

#include <gtest/gtest.h>

#include <cstdlib>
#include <new>
#include <random>

namespace {

/// Allocations of this thread that still succeed; negative: all.
thread_local int allocations_left = -1;

} // namespace

// Each by itself, since a sanitizer has its own of those that are not replaced, and out of line:
// inlined into a test they look like free() of what new made.
[[gnu::noinline]] void* operator new(std::size_t size) {
    if (allocations_left == 0) {
        throw std::bad_alloc();
    }
    allocations_left -= allocations_left > 0 ? 1 : 0;
    if (void* memory = std::malloc(size > 0 ? size : 1)) {
        return memory;
    }
    throw std::bad_alloc();
}
[[gnu::noinline]] void* operator new[](std::size_t size) {
    return operator new(size);
}
[[gnu::noinline]] void operator delete(void* memory) noexcept {
    std::free(memory);
}
[[gnu::noinline]] void operator delete(void* memory, std::size_t) noexcept {
    std::free(memory);
}
[[gnu::noinline]] void operator delete[](void* memory) noexcept {
    std::free(memory);
}
[[gnu::noinline]] void operator delete[](void* memory, std::size_t) noexcept {
    std::free(memory);
}

namespace queen::broker {
namespace {

using namespace std::chrono_literals;

/// One partition whose every push is fresh.
class DedupMemory : public testing::TestWithParam<int> {
protected:
    /// Memory runs out after `allocations` while the cache takes in the result.
    bool push(const std::string& hashes, int allocations = -1) {
        const auto range = cache_.verify(key_, hashes);
        PushOutcome outcome{
            .base = next_,
            .created_at = now_ + 1ms,
            .window = 3600s,
            .update = {range.partition_id.known(), Offset{next_.value() - 1}, now_}};
        outcome.partition_id.bytes[0] = 1;
        next_ = Offset{next_.value() + std::ssize(hashes) / 16};
        now_ += 1ms;
        allocations_left = allocations;
        const bool learnt = cache_.learn(key_, hashes, range, outcome);
        allocations_left = -1;
        return learnt;
    }

    test::ManualClock clock_;
    test::ManualTicker ticker_{clock_};
    DedupCache cache_{ticker_, clock_, {}};
    const std::string key_ = "k";
    Offset next_{1000};
    WallTime now_{24h};
    std::mt19937_64 random_{1};
};

// A range that covers an offset whose hash was lost would let a duplicate in.
TEST_P(DedupMemory, NoRangeCoversAHashThatWasLost) {
    ASSERT_TRUE(push(random_hashes(random_, 50)));
    bool failed = false;
    for (int i = 0; i < 3000 && !failed; ++i) {
        failed = !push(random_hashes(random_, 50), GetParam());
    }
    ASSERT_TRUE(failed);
    EXPECT_EQ(cache_.verify(key_, ""), VerifiedRange{});
    EXPECT_EQ(cache_.stats().bytes, 0u);
    const auto later = random_hashes(random_, 50);
    ASSERT_TRUE(push(later));
    EXPECT_EQ(cache_.verify(key_, later).suspects.size(), 50u);
}

// From the first allocation of a rebuild to those of a split into more parts.
INSTANTIATE_TEST_SUITE_P(After, DedupMemory, testing::Values(0, 1, 2, 3));

} // namespace
} // namespace queen::broker
