// Compares two series of measurements that cannot be negative: confidence intervals, and the words
// for a difference. In every pair, A comes first.
#pragma once
#include <array>
#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <tuple>

namespace queen {

/// A value and its confidence interval.
struct Estimate {
    double value = 0, low = 0, high = 0;
};

/// Measurements of A and B in pairs, in constant memory. Noise that scales both samples of a pair
/// cancels out.
class PairedSamples {
public:
    void add(double a, double b) noexcept;
    std::size_t size() const noexcept { return size_; }
    /// @param side 0 for A, 1 for B @return 0 without samples
    double mean(std::size_t side) const noexcept;

    /// Estimates mean(B) / mean(A) with 95% confidence. The number of pairs must have been chosen
    /// in advance. @return nothing with fewer than two pairs, or if either mean is zero
    std::optional<Estimate> ratio() const;
    /// The same for a reader who checks after every pair and stops at will. The probability that
    /// the interval ever misses the true ratio is at most `risk`.
    /// @return nothing also if the pairs are too few for a finite interval
    std::optional<Estimate> sequential_ratio(double risk) const;

    /// A stored format; see json/fields.hpp.
    auto fields(this auto& self) {
        return std::tie(self.size_, self.sums_, self.squares_, self.products_);
    }

private:
    std::optional<Estimate> ratio_within(double standard_errors) const;

    std::size_t size_ = 0;
    std::array<double, 2> sums_{}, squares_{};
    double products_ = 0;
};

/// With 95% confidence. @param samples at least two
Estimate estimate_mean(std::span<const double> samples);

/// "No difference" needs an interval that excludes a larger ratio than this. A guess.
inline constexpr double kLargestMissedRatio = 1.5;

/// How B differs from A in one metric.
struct Difference {
    std::string metric;
    bool higher_is_better = false;
    std::optional<Estimate> ratio{}; ///< B / A

    /// The better side, if the interval excludes 1 and the ratio differs from 1 by at least 5%.
    std::optional<std::size_t> better() const;
    /// The largest ratio, in either direction, that the interval includes.
    double largest_ratio() const;
};

/// Describes what a side wins and what it loses: "28× lower p99, but 20% higher CPU use".
/// @param deciding has a better side
/// @param all every metric of the comparison
std::string describe_win(const Difference& deciding, std::span<const Difference> all);

/// Shows at least three significant digits, without trailing zeros: 0.0123, 1.2, 12,345.
std::string format_number(double value);
/// "1.2 [1.1 to 1.31]"
std::string format_estimate(const Estimate& estimate);

} // namespace queen
