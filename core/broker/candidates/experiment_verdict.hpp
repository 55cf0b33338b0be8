// Turns the samples of an experiment into ratios and verdicts.
#pragma once
#include "broker/candidates/experiment.hpp"

namespace queen::broker {

/// With fewer pairs, chance too often gives one arm the busier period of every pair.
inline constexpr std::size_t kMinExperimentPairs = 8;

struct ExperimentVerdict {
    /// `mixed` is a trade-off, or each arm is better for some groups.
    enum class Outcome { not_enough_data, no_difference, a, b, mixed };

    Outcome outcome = Outcome::not_enough_data;
    std::string text;
};
std::string_view to_string(ExperimentVerdict::Outcome outcome) noexcept;

struct GroupAnalysis {
    std::vector<Difference> differences; ///< one for each of Experiment::kMetrics
    ExperimentVerdict verdict;
    /// How arm b is clearly worse for a customer, and in throughput; empty if it is not.
    std::string missed_target{}, lower_throughput{};
};

struct ExperimentAnalysis {
    std::vector<GroupAnalysis> groups; ///< in the order of the results
    ExperimentVerdict verdict;
};

/// The intervals hold with 95% confidence for all groups, metrics and calls together, so a reader
/// may watch an experiment and stop at the first verdict.
/// @param sources the names of the sources of arms a and b
ExperimentAnalysis analyze(const Experiment::Results& results, std::array<std::string, 2> sources);

} // namespace queen::broker
