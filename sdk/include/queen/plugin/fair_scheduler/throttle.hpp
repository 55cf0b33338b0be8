// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/withholding.hpp>

#include <algorithm>
#include <utility>

namespace queen::plugin::fair_scheduler {

/// Enforces the ShareLimits of one share with a token bucket and a count of partitions. The bucket
/// can go into debt, because concurrent claims may deliver more than was estimated.
class Throttle {
public:
    Throttle() = default;
    Throttle(const ShareLimits& limits, SteadyTime now)
        : rate_(limits.messages_per_second > 0 ? limits.messages_per_second : 0), limit_(rate_),
          capacity_(std::max(1.0, rate_ * Seconds(limits.burst).count())), tokens_(capacity_),
          updated_(now), measured_at_(now), max_in_flight_(limits.partitions_in_flight) {}

    bool limits_rate() const { return rate_ > 0; }
    bool limits_partitions() const { return max_in_flight_ > 0; }
    bool limited() const { return limits_rate() || limits_partitions(); }
    /// Whether the share has reached its limit of partitions in flight.
    bool full() const { return limits_partitions() && in_flight_ >= max_in_flight_; }
    /// Whether the bucket is full, so that a new throttle would behave the same.
    bool rested(SteadyTime now) const { return !limits_rate() || tokens_at(now) >= capacity_; }

    /// When the rate allows the next claim. The time may have passed.
    SteadyTime refilled_at() const {
        const double missing =
            std::max(1.0, std::min(capacity_ / 2, rate_ * kRefillTime.count())) - tokens_;
        if (!limits_rate() || missing <= 0) {
            return SteadyTime::min();
        }
        return updated_ +
               std::chrono::ceil<Nanoseconds>(std::min(Seconds(missing / rate_), kMaxPause));
    }
    /// The messages that a claim may deliver, from refilled_at() on.
    std::uint64_t allowance(SteadyTime now) const {
        constexpr double kRounding = 1e-6;
        return static_cast<std::uint64_t>(std::clamp(tokens_at(now) + kRounding, 1.0, 1e9));
    }

    /// A negative count refunds an estimate.
    void charge(double messages, SteadyTime now) {
        if (limits_rate()) {
            gained_ += tokens_at(now) - tokens_;
            tokens_ = std::min(capacity_, tokens_at(now) - messages);
            updated_ = now;
        }
    }
    void add_in_flight(int partitions) { in_flight_ += partitions; }

    /// The part of the limit that this broker needs, judged by the time since the previous call. A
    /// bucket that hardly overflowed could have used more.
    double take_demand(SteadyTime now) {
        charge(0, now);
        const double elapsed = Seconds(now - std::exchange(measured_at_, now)).count();
        const double used = elapsed > 0 ? std::exchange(gained_, 0) / elapsed : 0;
        return std::min(1.0, used >= 0.9 * rate_ ? std::max(2 * used / limit_, 0.25)
                                                 : 1.2 * used / limit_);
    }
    /// Refills at this part of the limit from now on.
    void set_part(double part, SteadyTime now) {
        charge(0, now);
        rate_ = limit_ * (part > kMinPart ? std::min(part, 1.0) : kMinPart);
    }

private:
    using Seconds = std::chrono::duration<double>;
    /// An empty bucket refills for this long, or until it is half full. Its messages then take few
    /// pops, which leaves the others to the shares without a limit. The value is a guess.
    static constexpr Seconds kRefillTime{0.25};
    static constexpr double kMinPart = 0.001;
    static constexpr Seconds kMaxPause{1e9}; ///< keeps a tiny rate from overflowing the clock

    double tokens_at(SteadyTime now) const {
        return std::min(capacity_, tokens_ + rate_ * Seconds(now - updated_).count());
    }

    double rate_ = 0;
    double limit_ = 0; ///< of all brokers together; `rate_` is this broker's part
    double capacity_ = 1;
    double tokens_ = 1; ///< as of `updated_`
    SteadyTime updated_{};
    SteadyTime measured_at_{};
    double gained_ = 0; ///< tokens that did not overflow since `measured_at_`
    std::int64_t max_in_flight_ = 0;
    std::int64_t in_flight_ = 0;
};

} // namespace queen::plugin::fair_scheduler
