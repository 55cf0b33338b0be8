// plugins/hotlist/figures.hpp - the hot-list's metrics.
#pragma once
#include "shared/counter.hpp"

#include <queen/plugin/types.hpp>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace queen::hotlist {

using shared::Counter;

struct Counters {
    Counter marks_local, marks_remote, names_offered, scans;
    Counter took, empty, leased, requeued;
    Counter reseeds_full, reseeds_window, reseeds_failed, reseeds_dropped;
    Counter reseed_rows;   ///< reseed rows that made a slot ready
    Counter marks_refused; ///< names from peers that were rejected because of the hearsay limit
    Counter renewals;      ///< queues rebuilt to free unused or nonexistent names
    Counter trims;         ///< rings dropped because no pop used them
    Counter sweeps;        ///< idle queues dropped
};

/// Totals over all rings. They are updated on every change, so the cost of reading them does not
/// depend on the number of rings. Every push and pop updates them, so they are striped to avoid
/// contention.
/// @thread any
class Totals {
public:
    enum Sum : std::size_t { ready, wheel, in_flight, partitions, rings, queues, kSums };

    /// @param stripe any number; a frequent writer should use its own
    void add(Sum sum, std::int64_t change, std::size_t stripe = 0) noexcept {
        if (change != 0) {
            stripes_[stripe % kStripes].sums[sum].fetch_add(change, std::memory_order_relaxed);
        }
    }
    std::uint64_t value(Sum sum) const noexcept {
        std::int64_t all = 0;
        for (const Stripe& stripe : stripes_) {
            all += stripe.sums[sum].load(std::memory_order_relaxed);
        }
        return all < 0 ? 0 : static_cast<std::uint64_t>(all);
    }

private:
    static constexpr std::size_t kStripes = 16;
    struct alignas(64) Stripe {
        std::array<std::atomic<std::int64_t>, kSums> sums{};
    };
    std::array<Stripe, kStripes> stripes_;
};

/// How long each of the last 4096 candidates had been ready when a pop took it.
/// @thread any. Concurrent samples may overwrite each other, which is acceptable for an estimate.
class ReadyAges {
public:
    static constexpr std::size_t kSamples = 4096;

    void add(Nanoseconds age) noexcept {
        const auto at = next_.fetch_add(1, std::memory_order_relaxed) % kSamples;
        ages_[at].store(age.count(), std::memory_order_relaxed);
    }
    struct Percentiles {
        Nanoseconds p50{0}, p95{0};
    };
    Percentiles percentiles() const;

private:
    std::atomic<std::uint64_t> next_{0};
    std::array<std::atomic<std::int64_t>, kSamples> ages_{};
};

} // namespace queen::hotlist
