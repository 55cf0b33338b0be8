// plugins/hotlist/floor.hpp - schedules the reseeds of one ring.
#pragma once
#include <queen/plugin/candidates.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>

namespace queen::hotlist {

/// The reseed floor of one ring. A reseed (a "walk" in the names below) is a database scan for the
/// partitions that have messages for the ring's group. It recovers any partition that the ring has
/// missed, whether a mark or a peer's hint was lost or a slot was cleared by mistake.
///
///   never scanned --start()--> scanning --done(), complete--> waits for interval + jitter
///                                  \------done(), failed----> waits with exponential backoff
///
/// After either wait, start() begins the next scan. hurry() and hasten() shorten the wait. They
/// also apply during a scan, because that scan may already have passed the partition in question.
///
/// A full scan reads all partitions, and a windowed scan only those written recently. A scan is
/// full if no full scan has completed yet, if the last one needed at most one page (a small queue),
/// or if `reseed_full` has elapsed since it began. A failed full scan is retried as a full scan.
/// All other scans are windowed.
///
/// Invariant: at most one scan is running, and only its own ticket can end it. The result of a scan
/// for a ring that has been replaced therefore has no effect on the new ring. A windowed scan never
/// postpones the next full scan.
/// Locks: `mutex_` is a leaf.
/// @thread any
class ReseedFloor {
public:
    struct Intervals {
        Nanoseconds reseed;      ///< interval between scans
        Nanoseconds reseed_full; ///< interval between full scans of a large queue; 0: always full
        Nanoseconds window;      ///< how far back a windowed scan reads; 0: derived from `reseed`
    };
    struct Walk {
        plugin::Ticket ticket;
        Nanoseconds window; ///< zero for a full scan
    };
    enum class Ended { unknown_ticket, complete, failed };
    struct Outcome {
        Ended ended = Ended::unknown_ticket;
        bool full = false;
        std::uint32_t failures = 0; ///< consecutive failures, if `ended` is `failed`
    };

    /// @param spread a number that differs between scopes; it determines the ring's jitter
    ReseedFloor(Intervals intervals, std::uint64_t spread);

    /// Returns the scan to request from the host, if one is due and none is running.
    std::optional<Walk> start(SteadyTime now, plugin::Ticket ticket);
    /// Counts a page of results. @return whether it belongs to the running scan
    bool page(plugin::Ticket ticket);
    Outcome done(plugin::Ticket ticket, bool complete, SteadyTime now);
    /// Makes the next scan due immediately. If a scan is running, another follows it. The kind of
    /// scan does not change: a windowed scan is enough, because it reaches back to before the
    /// previous scan.
    void hurry(SteadyTime now);

    /// Brings the next scan forward to kHastened after the start of the last one, but not before
    /// `now`. Used when the ring may be missing partitions whose names it could not keep.
    void hasten(SteadyTime now);

    /// When the next scan is due; max() while one is running.
    SteadyTime due() const noexcept {
        return SteadyTime(Nanoseconds(due_.load(std::memory_order_seq_cst)));
    }
    /// Whether a full scan has completed. Until then the ring is cold and may lack partitions.
    bool warm() const noexcept { return warm_.load(std::memory_order_acquire); }
    Nanoseconds jitter() const noexcept { return jitter_; }
    /// The number of consecutive failed scans.
    std::uint32_t failures() const noexcept { return failures_.load(std::memory_order_relaxed); }
    /// When the last complete full scan began; empty while the ring is cold.
    std::optional<SteadyTime> last_full() const;

    /// Upper bound of the jitter, which is also limited to half of the interval. Without jitter,
    /// rings that were created together would always scan together.
    static constexpr Nanoseconds kMostJitter = std::chrono::seconds(15);
    /// Lower bound of a derived window, so that a short interval does not make the window too
    /// narrow for a slow scan.
    static constexpr Nanoseconds kLeastWindow = std::chrono::seconds(120);
    static constexpr Nanoseconds kMostWindow = std::chrono::hours(24 * 7);
    /// Delay after the first failed scan. It doubles with each failure, up to the interval. A
    /// guess.
    static constexpr Nanoseconds kFirstRetry = std::chrono::seconds(1);
    /// Time from the start of a scan to the start of a hastened one. A guess: a sixth of the
    /// default interval.
    static constexpr Nanoseconds kHastened = std::chrono::seconds(5);
    /// Minimum pause between two scans. It matters when a scan takes longer than the interval.
    static constexpr Nanoseconds kLeastRest = std::chrono::seconds(1);

private:
    void set_due(SteadyTime when) noexcept {
        due_.store(when.time_since_epoch().count(), std::memory_order_seq_cst);
    }
    bool full_is_due(SteadyTime now) const; // Requires mutex_.

    const Intervals intervals_;
    const Nanoseconds jitter_;
    const Nanoseconds window_;
    std::atomic<std::int64_t> due_{0}; ///< the first scan is due immediately
    std::atomic<bool> warm_{false};
    std::atomic<std::uint32_t> failures_{0};

    mutable std::mutex mutex_;
    std::optional<Walk> walk_;
    bool hastened_ = false; ///< hasten() was called during the running scan
    SteadyTime walk_began_{};
    std::uint64_t walk_pages_ = 0;
    bool again_ = false;     ///< hurry() was called during the running scan
    SteadyTime last_full_{}; ///< start of the last complete full scan; valid once warm
    bool small_ = true;      ///< the last full scan needed at most one page
};

} // namespace queen::hotlist
