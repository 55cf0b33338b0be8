// Confidence intervals for measurements that cannot be negative.
#pragma once
#include <optional>
#include <span>

namespace queen::bench::ab {

/// A value and its 95% confidence interval.
struct Estimate {
    double value = 0, low = 0, high = 0;
};

/// @param samples at least two
Estimate estimate_mean(std::span<const double> samples);

/// Estimates mean(b) / mean(a) from paired samples. Noise that scales both samples of a pair
/// cancels out. @return nothing if either mean is zero
std::optional<Estimate> estimate_ratio(std::span<const double> a, std::span<const double> b);

/// Whether the interval excludes 1 and the ratio differs from 1 by at least 5%.
bool significant(const Estimate& ratio);

} // namespace queen::bench::ab
