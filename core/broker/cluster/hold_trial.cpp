#include "broker/cluster/hold_trial.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

// Times are multiples of `gather`, and rates are messages in that time.
constexpr double kPeriod = 10;
/// A little under two, so that chance rarely ends the holds at a rate just above two.
constexpr double kBusyRate = 1.6;
/// One period in this many goes against the decision. It costs at most that share of the rate of a
/// chain, or of the saving.
constexpr int kPeriodsPerTrial = 20;
constexpr double kToleratedLoss = 0.08;
/// Bounds what one comparison counts, because the load itself may have changed. A guess.
constexpr double kMaxEffect = 0.5;
constexpr double kFading = 0.8; ///< with each comparison; a guess

} // namespace

void HoldTrial::note_claim(std::uint64_t messages, Nanoseconds gather, SteadyTime now) {
    current_.messages += messages;
    const double length = std::chrono::duration<double>(now - current_.start) / gather;
    if (length < kPeriod) {
        return;
    }
    if (length > kPeriod * kPeriodsPerTrial) { // the next load may be of another kind
        effects_ = weights_ = 0;
    }
    const double rate = static_cast<double>(current_.messages) / length;
    // A pause or a backlog says nothing about holds.
    const bool is_typical = length < 2 * kPeriod && current_.holds == current_.has_held;
    if (is_typical && previous_rate_ && streak_ == 0) {
        compare(current_.holds ? rate : *previous_rate_, current_.holds ? *previous_rate_ : rate);
    }
    previous_rate_ = is_typical ? std::optional(rate) : std::nullopt;
    busy_ = rate >= kBusyRate;

    const bool is_trial = streak_ + 2 >= kPeriodsPerTrial;
    const bool holds = busy_ && is_typical && (is_trial ? !current_.holds : !holds_slow_arrivals());
    streak_ = holds == current_.holds ? std::min(streak_ + 1, kPeriodsPerTrial) : 0;
    current_ = {.start = now, .holds = holds};
}

void HoldTrial::compare(double rate_with_holds, double rate_without) {
    const double effect =
        (rate_with_holds - rate_without) / std::max(rate_with_holds, rate_without);
    effects_ = kFading * effects_ + std::clamp(effect, -kMaxEffect, kMaxEffect);
    weights_ = kFading * weights_ + 1;
}

bool HoldTrial::holds_slow_arrivals() const noexcept {
    return effects_ < -kToleratedLoss * weights_;
}

} // namespace queen::broker
