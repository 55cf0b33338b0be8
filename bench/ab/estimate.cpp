// The intervals are Student's t intervals for the logarithm of the value, with the standard error
// from the delta method. They stay positive, and the value remains an arithmetic mean, which gives
// periodic work such as a reseed its full weight.
#include "ab/estimate.hpp"

#include <boost/math/distributions/students_t.hpp>

#include <cmath>
#include <numeric>
#include <vector>

namespace queen::bench::ab {
namespace {

// Two identical deployments differ slightly for as long as they run. The size is a guess.
constexpr double kSmallestRatio = 1.05;

double mean(std::span<const double> samples) {
    return std::reduce(samples.begin(), samples.end()) / static_cast<double>(samples.size());
}

/// @param residuals the relative deviation of each sample
Estimate with_interval(double value, const std::vector<double>& residuals) {
    const auto n = static_cast<double>(residuals.size());
    const double variance =
        std::inner_product(residuals.begin(), residuals.end(), residuals.begin(), 0.0) / (n - 1);
    const double t = quantile(boost::math::students_t(n - 1), 0.975);
    const double factor = std::exp(t * std::sqrt(variance / n));
    return {value, value / factor, value * factor};
}

} // namespace

Estimate estimate_mean(std::span<const double> samples) {
    return estimate_ratio(std::vector(samples.size(), 1.0), samples).value_or(Estimate{});
}

std::optional<Estimate> estimate_ratio(std::span<const double> a, std::span<const double> b) {
    const double mean_a = mean(a);
    const double mean_b = mean(b);
    if (mean_a <= 0 || mean_b <= 0) {
        return std::nullopt;
    }
    std::vector<double> residuals;
    for (std::size_t i = 0; i < a.size(); ++i) {
        residuals.push_back(b[i] / mean_b - a[i] / mean_a);
    }
    return with_interval(mean_b / mean_a, residuals);
}

bool significant(const Estimate& ratio) {
    return (ratio.low > 1 && ratio.value >= kSmallestRatio) ||
           (ratio.high < 1 && ratio.value <= 1 / kSmallestRatio);
}

} // namespace queen::bench::ab
