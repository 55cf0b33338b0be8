#include "broker/experiments/design.hpp"

#include "base/splitmix.hpp"

namespace queen::broker {

Schedule::Schedule(std::string_view route, Nanoseconds period) : period_(period) {
    // std::hash would do, except that brokers of different builds must agree.
    for (const char c : route) {
        seed_ = splitmix(seed_ + static_cast<unsigned char>(c));
    }
}

Nanoseconds Schedule::left_of_period(WallTime time) const noexcept {
    return period_ - time.time_since_epoch() % period_;
}

bool Schedule::is_measured(WallTime time) const noexcept {
    return time.time_since_epoch() % period_ >= discarded();
}

std::int64_t Schedule::pair_at(WallTime time) const noexcept {
    return time.time_since_epoch() / (2 * period_);
}

std::size_t Schedule::arm_at(WallTime time) const noexcept {
    const auto number = static_cast<std::uint64_t>(time.time_since_epoch() / period_);
    return (splitmix(seed_ + number / 2) ^ number) & 1U;
}

WallTime Schedule::last_batch(WallTime time) const noexcept {
    const Nanoseconds batch = (kShortestBatch + period_ - Nanoseconds{1}) / period_ * period_;
    return std::chrono::ceil<WallTime::duration>(time - time.time_since_epoch() % batch);
}

std::int64_t Schedule::last_complete_pair(WallTime time) const noexcept {
    return pair_at(last_batch(time - kGrace)) - 2;
}

} // namespace queen::broker
