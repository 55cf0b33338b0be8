// The intervals are for the logarithm of the value, with the standard error from the delta method.
// They stay positive, and the value remains an arithmetic mean, which gives rare and costly events
// their full weight.
#include "base/estimate.hpp"

#include <Poco/NumberFormatter.h>
#include <boost/math/distributions/students_t.hpp>

#include <algorithm>
#include <cmath>

namespace queen {
namespace {

// Two identical deployments differ slightly for as long as they run. The size is a guess.
constexpr double kSmallestRatio = 1.05;

// The variance of the sequential test's prior for the effect, in units of the noise's variance.
// Any value is valid. This one is a guess that finds large effects after few pairs.
constexpr double kPriorVariance = 4;

/// The metric of `side` relative to the other side's, as "3× lower p99" or "20% higher p99".
std::string describe(const Difference& difference, std::size_t side, bool allow_percent) {
    const double ratio = side == 1 ? difference.ratio->value : 1 / difference.ratio->value;
    const double factor = std::max(ratio, 1 / ratio);
    const std::string size = allow_percent && factor < 2
                                 ? format_number(std::round(100 * std::abs(ratio - 1))) + "%"
                                 : format_number(factor) + "×";
    return size + (ratio > 1 ? " higher " : " lower ") + difference.metric;
}

} // namespace

void PairedSamples::add(double a, double b) noexcept {
    ++size_;
    sums_[0] += a;
    sums_[1] += b;
    squares_[0] += a * a;
    squares_[1] += b * b;
    products_ += a * b;
}

double PairedSamples::mean(std::size_t side) const noexcept {
    return size_ == 0 ? 0 : sums_[side] / static_cast<double>(size_);
}

std::optional<Estimate> PairedSamples::ratio() const {
    if (size_ < 2) {
        return std::nullopt;
    }
    return ratio_within(quantile(boost::math::students_t(static_cast<double>(size_ - 1)), 0.975));
}

// The Bayes factor of the one-sample t-test, with a normal prior for the effect, is a martingale if
// there is no effect. By Ville's inequality, it ever reaches 1 / risk with a probability of at most
// `risk`. This function solves for the t at which it does.
std::optional<Estimate> PairedSamples::sequential_ratio(double risk) const {
    if (size_ < 2) {
        return std::nullopt;
    }
    const auto n = static_cast<double>(size_);
    const double shrinkage = 1 / (1 + n * kPriorVariance);
    const double bound = std::pow(risk * risk * shrinkage, 1 / n);
    if (bound <= shrinkage) {
        return std::nullopt;
    }
    const auto estimate = ratio_within(std::sqrt((n - 1) * (1 - bound) / (bound - shrinkage)));
    return estimate && std::isfinite(estimate->high) ? estimate : std::nullopt;
}

std::optional<Estimate> PairedSamples::ratio_within(double standard_errors) const {
    const double a = mean(0);
    const double b = mean(1);
    if (a <= 0 || b <= 0) {
        return std::nullopt;
    }
    // The sum over the pairs of (B / b - A / a) squared. Rounding can make it slightly negative.
    const double residuals =
        squares_[1] / (b * b) - 2 * products_ / (a * b) + squares_[0] / (a * a);
    const auto n = static_cast<double>(size_);
    const double factor =
        std::exp(standard_errors * std::sqrt(std::max(residuals, 0.0) / (n - 1) / n));
    return Estimate{b / a, b / a / factor, b / a * factor};
}

Estimate estimate_mean(std::span<const double> samples) {
    PairedSamples pairs;
    for (const double sample : samples) {
        pairs.add(1, sample);
    }
    return pairs.ratio().value_or(Estimate{});
}

std::optional<std::size_t> Difference::better() const {
    const bool higher = ratio && ratio->low > 1 && ratio->value >= kSmallestRatio;
    const bool lower = ratio && ratio->high < 1 && ratio->value <= 1 / kSmallestRatio;
    if (!higher && !lower) {
        return std::nullopt;
    }
    return higher == higher_is_better ? 1 : 0;
}

double Difference::largest_ratio() const {
    return ratio ? std::max(ratio->high, 1 / ratio->low) : HUGE_VAL;
}

std::string describe_win(const Difference& deciding, std::span<const Difference> all) {
    const std::size_t winner = deciding.better().value();
    std::string losses;
    for (const Difference& difference : all) {
        if (difference.better() == 1 - winner) {
            losses += (losses.empty() ? ", but " : " and ") + describe(difference, winner, true);
        }
    }
    return describe(deciding, winner, false) + losses;
}

std::string format_number(double value) {
    const int magnitude = value > 0 ? static_cast<int>(std::floor(std::log10(value))) : 0;
    const int decimals = std::clamp(2 - magnitude, 0, 6);
    std::string text = Poco::NumberFormatter::format(decimals > 0 ? value : std::round(value),
                                                     std::max(decimals, 1));
    const std::size_t point = std::min(text.find('.'), text.size());
    text.erase(std::max(point, text.find_last_not_of("0.") + 1));
    for (std::size_t end = point; end > 3; end -= 3) {
        text.insert(end - 3, 1, ',');
    }
    return text;
}

std::string format_estimate(const Estimate& estimate) {
    return format_number(estimate.value) + " [" + format_number(estimate.low) + " to " +
           format_number(estimate.high) + "]";
}

} // namespace queen
