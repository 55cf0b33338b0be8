// Turns the totals of an experiment into ratios and verdicts.
#pragma once
#include "broker/experiments/totals.hpp"

namespace queen::broker {

/// With fewer pairs, chance too often gives one arm the busier period of every pair.
inline constexpr std::size_t kMinExperimentPairs = 8;

struct ExperimentVerdict {
    /// `mixed` is a trade-off, or each arm is better for some groups.
    enum class Outcome : std::uint8_t { not_enough_data, no_difference, a, b, mixed };

    Outcome outcome = Outcome::not_enough_data;
    std::string text;
};
std::string_view to_string(ExperimentVerdict::Outcome outcome) noexcept;

struct GroupAnalysis {
    GroupKey key;
    const GroupTotals* totals;
    std::vector<Difference> differences{}; ///< one for each of kExperimentMetrics
    /// Those for which an arm is clearly worse, and the others. Both have the worst first.
    std::vector<MissedTarget> worse{}, undecided{};
    ExperimentVerdict verdict{};
    /// How arm b is clearly worse for a customer, and in throughput; empty if it is not.
    std::string missed_target{}, lower_throughput{};
};

struct ExperimentAnalysis {
    std::vector<GroupAnalysis> groups; ///< sorted by name
    ExperimentVerdict verdict;
};

/// The intervals hold with 95% confidence for all groups, metrics and calls together, so a reader
/// may watch an experiment and stop at the first verdict. The result refers to `totals`.
/// @param sources the names of the sources of arms a and b
/// @param has_all_brokers otherwise the throughput decides nothing
ExperimentAnalysis analyze(const ExperimentTotals& totals, const Criterion& criterion,
                           std::array<std::string, 2> sources, bool has_all_brokers = true);

} // namespace queen::broker
