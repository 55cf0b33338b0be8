// The waits that customers should get, and how a set-up compares with them.
#pragma once
#include "what_if/prediction.hpp"

namespace queen::bench::what_if {

struct WaitTarget {
    /// Reads "p95=30s" or "gold/*:p95=5s". @throws std::invalid_argument
    explicit WaitTarget(const std::string& given);

    std::string text;
    std::string pattern = "*"; ///< see matches_key()
    double quantile = 0, milliseconds = 0;
    std::vector<bool> keys; ///< by the recording's partitions: whether it applies
};

/// Of the targets for one percentile, a key gets that with its name or else its longest prefix.
/// @throws std::invalid_argument
std::vector<WaitTarget> read_targets(const std::vector<std::string>& given,
                                     std::span<const std::string> keys);

/// Whether there are several, or one for some keys. They then decide the verdicts.
bool states_purpose(std::span<const WaitTarget> targets);

struct TargetWait {
    std::string target;
    WorstWait worst;
    bool met;
};
std::vector<TargetWait> check_targets(const Predictor& predictor, const Predictor::Times& times,
                                      std::span<const WaitTarget> targets);

} // namespace queen::bench::what_if
