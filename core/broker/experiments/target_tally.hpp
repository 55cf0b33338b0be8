#pragma once
#include "broker/experiments/counts.hpp"
#include "settings/wait_targets.hpp"

#include <span>

namespace queen::broker {

/// A customer's target that at least one arm has missed over all pairs. The arrays are by arm.
struct MissedTarget {
    std::string customer, target;
    std::size_t arm; ///< the one that is worse
    std::array<JobCounts, 2> totals;
    std::array<std::int64_t, 2> lost; ///< pairs of periods
    bool by_both;
    bool is_clear; ///< `arm` is clearly worse
};

/// Judges the two arms of an experiment for each customer and target of one group.
///
/// An arm loses a pair of periods if it misses the target with the larger share of late jobs. The
/// order of the arms is random, so with equal arms the loser is a fair coin, whatever the traffic.
/// A sequential sign test on the lost pairs therefore holds under bursts, unlike a test on jobs.
class TargetTally {
public:
    using Targets = const std::vector<settings::WaitTarget>&;

    /// Adds a customer's jobs of one pair.
    void add(const std::string& customer, std::span<const TargetCounts> pair, Targets targets);

    bool contains(const std::string& customer) const { return customers_.contains(customer); }
    std::size_t customers() const noexcept { return customers_.size(); }
    /// The combinations of customer and target that have a lost pair. Only they can raise an alarm.
    std::size_t tests() const noexcept { return tests_; }
    /// The targets for which no job has counted.
    std::vector<std::string> unused(Targets targets) const;
    /// The worst first. With equal arms, the chance that one is ever clearly worse is at most 1%.
    /// @param all_tests the sum of tests() over the experiment's groups
    std::vector<MissedTarget> missed(Targets targets, std::size_t all_tests) const;

    auto fields(this auto& self) { return std::tie(self.customers_, self.tests_); }

private:
    struct Entry {
        std::size_t target = 0;
        std::array<JobCounts, 2> totals{};
        std::array<std::int64_t, 2> lost{};

        auto fields(this auto& self) { return std::tie(self.target, self.totals, self.lost); }
    };

    std::unordered_map<std::string, std::vector<Entry>> customers_;
    std::size_t tests_ = 0;
};

} // namespace queen::broker
