// The waits that customers should get, and how a set-up compares with them.
#pragma once
#include "settings/wait_targets.hpp"
#include "what_if/prediction.hpp"

namespace queen::bench::what_if {

struct WaitTarget : settings::WaitTarget {
    std::vector<bool> keys; ///< by the recording's partitions: whether it applies
};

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
