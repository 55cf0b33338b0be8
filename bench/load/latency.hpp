#pragma once
#include <queen/plugin/types.hpp>

#include <cstdint>
#include <vector>

namespace queen::bench {

/// A log-linear histogram of durations. Quantiles are rounded up by less than 1%.
class Latencies {
public:
    void add(Nanoseconds latency);
    std::int64_t count() const noexcept { return count_; }
    /// @param quantile from 0 to 1 @return 0 if the histogram is empty
    double milliseconds(double quantile) const;

private:
    std::vector<std::int64_t> buckets_;
    std::int64_t count_ = 0;
};

/// Decides when the requests of one connection are due.
///
/// At a fixed rate the schedule ignores how long responses take, and latency counts from the due
/// time. A stall is therefore charged to every request that it delayed, not only to the one in
/// flight. This is the correction for coordinated omission.
class Schedule {
public:
    Schedule() = default; ///< closed loop: a request is due when the previous one completes
    Schedule(SteadyTime first, Nanoseconds interval) : next_(first), interval_(interval) {}

    SteadyTime due(SteadyTime now) const { return fixed_rate() ? next_ : now; }
    /// Moves on to the following request. @return the time from which this one's latency counts
    SteadyTime take(SteadyTime now);
    /// Records how long the requests that are overdue at `end` have waited. @return their number
    std::int64_t abandon(SteadyTime end, Latencies& latencies);

private:
    bool fixed_rate() const { return interval_.count() > 0; }

    SteadyTime next_{};
    Nanoseconds interval_{};
};

} // namespace queen::bench
