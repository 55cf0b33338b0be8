#include "broker/long_polling/hold_trial.hpp"

#include <algorithm>
#include <utility>

namespace queen::broker {
namespace {

// Times are multiples of `gather`, and rates are messages in that time.
constexpr double kPeriod = 10;
/// A little under five, so that chance rarely ends the holds at a rate just above five. At half
/// of that, holds would save a twentieth of a core, and make the wait seven times as long.
constexpr double kBusyRate = 4.2;
/// Trials then cost a twentieth of the rate of a chain, or of the saving. They are more frequent
/// at first, unless the loss is clear.
constexpr int kLongestInterval = 19;
constexpr double kToleratedLoss = 0.07;
constexpr double kClearLoss = 0.25;
constexpr double kFading = 0.6; ///< with each trial; a guess

} // namespace

void HoldTrial::note_claim(std::uint64_t messages, bool took_all, Nanoseconds gather,
                           SteadyTime now) {
    current_.messages += messages;
    const double length = std::chrono::duration<double>(now - current_.start) / gather;
    if (length < kPeriod || !took_all) {
        return;
    }
    const double rate = static_cast<double>(current_.messages) / length;
    if (length > kPeriod * kLongestInterval) { // the next load may be of another kind
        *this = {};
    } else if (length < 2 * kPeriod && current_.holds == current_.has_held) {
        current_.rate = rate; // it had no pause and no backlog
    }
    busy_ = rate >= kBusyRate;
    evaluate_trial();
    const bool holds = next_period_holds();
    streak_ = holds == current_.holds ? std::min(streak_ + 1, kLongestInterval) : 1;
    before_ = std::exchange(previous_, current_);
    current_ = {.start = now, .holds = holds};
}

/// The load itself may have changed, so only the difference from both neighbours counts.
void HoldTrial::evaluate_trial() {
    if (!before_.rate || !previous_.rate || !current_.rate || previous_.holds == before_.holds ||
        previous_.holds == current_.holds) {
        return;
    }
    const double tried = *previous_.rate;
    const double usual = std::clamp(tried, std::min(*before_.rate, *current_.rate),
                                    std::max(*before_.rate, *current_.rate));
    const double gain = (tried - usual) / std::max(tried, usual);
    effects_ = kFading * effects_ + (previous_.holds ? gain : -gain);
    weights_ = kFading * weights_ + 1;
    interval_ = effects_ < -kClearLoss * weights_ ? kLongestInterval
                                                  : std::min(3 * interval_, kLongestInterval);
    previous_.rate.reset(); // the period after a trial is not a trial
}

bool HoldTrial::next_period_holds() const noexcept {
    const bool decision = weights_ > 0 && effects_ > -kToleratedLoss * weights_;
    const bool is_trial = current_.holds == decision && streak_ >= interval_;
    return busy_ && current_.rate && decision != is_trial;
}

} // namespace queen::broker
