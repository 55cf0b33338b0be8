// Finds the fewest slots with which every customer meets a target.
#pragma once
#include "what_if/prediction.hpp"

namespace queen::bench::what_if {

struct WaitTarget {
    /// Reads "p95=30s". @throws std::invalid_argument
    explicit WaitTarget(const std::string& given);

    std::string text;
    double quantile = 0, milliseconds = 0;
};

struct TargetResult {
    std::optional<std::int64_t> slots;
    std::string text;
};

TargetResult find_slots(const Predictor& predictor, Setup setup, const WaitTarget& target);

} // namespace queen::bench::what_if
