#pragma once
#include "base/clock.hpp"

#include <array>
#include <cstddef>
#include <memory>
#include <mutex>

namespace queen {

/// Limits how many batches of one kind run in the database at a time. Requests that arrive while no
/// permit is free wait and form the next batch.
///
/// The limit adapts like a TCP Vegas congestion window. A batch that takes longer than the fastest
/// recent batch of its size has spent the difference in a queue. The limit grows while there is
/// little queueing, as with a distant or lightly loaded server, and shrinks when there is much.
/// The fastest time includes the commit, so a slow disk alone does not look like a queue.
///
/// Locks: `mutex_` is a leaf.
/// @thread any
class Permits {
public:
    /// Two, so that one batch can run while the other waits for its commit.
    static constexpr std::size_t kMinLimit = 2;

    /// The right to run one batch. Its destructor releases it.
    class Permit {
    public:
        /// Releases the permit and adapts the limit to the time that a batch of this size took.
        void completed(std::size_t size);
        explicit operator bool() const noexcept { return owner_ != nullptr; }

    private:
        friend class Permits;
        struct Release {
            void operator()(Permits* owner) const noexcept;
        };
        std::unique_ptr<Permits, Release> owner_;
        SteadyTime start_{};
    };

    struct Stats {
        std::size_t limit = 0;
        std::size_t in_use = 0;
        Nanoseconds latest{0};   ///< duration of the latest batch
        Nanoseconds baseline{0}; ///< the fastest recent batch of that size
        std::size_t waiting = 0; ///< requests that are not in a batch yet; set by their queue
    };

    /// Whether small batches may run side by side on a saturated server.
    enum class Overlap { unless_saturated, always };

    Permits(const Clock& clock, std::size_t max_limit, Overlap overlap = Overlap::unless_saturated);

    /// Returns an empty permit at the limit, and for a batch that is smaller than one that has just
    /// started: most of a small batch's cost is fixed, so it should grow first. On a saturated
    /// server, only a large batch runs beside another. The caller tries again when a request
    /// arrives or a batch ends. A permit must not outlive this object.
    /// @param waiting the number of requests that could go into the batch
    Permit try_acquire(std::size_t waiting = 1);
    Stats stats() const;

private:
    /// The fastest batch of a size class in this period and in the one before.
    struct Baseline {
        Nanoseconds current = Nanoseconds::max();
        Nanoseconds previous = Nanoseconds::max();
        SteadyTime period_end{};
    };

    void adapt(SteadyTime start, std::size_t size);

    const Clock& clock_;
    const std::size_t max_limit_;
    const double min_window_;
    mutable std::mutex mutex_;
    Stats stats_;
    std::size_t last_waiting_ = 0; ///< when the latest permit was granted
    SteadyTime last_start_{};
    double window_;                      ///< the limit with its fraction
    std::array<Baseline, 16> baselines_; ///< by the bit width of the size
};

} // namespace queen
