#pragma once
#include "settings/wait_targets.hpp"

#include <array>
#include <cstdint>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

namespace queen::broker {

struct JobCounts {
    std::int64_t jobs = 0;
    std::int64_t late = 0; ///< those that waited for longer than the target

    double late_share() const noexcept;
};

/// A customer for whom an arm is clearly worse. The arrays are by arm.
struct MissedTarget {
    std::string customer, target;
    std::size_t arm;
    std::array<JobCounts, 2> totals;
    std::array<std::int64_t, 2> lost; ///< pairs of periods
};

/// Judges the two arms of an experiment for each customer and target of one group.
///
/// An arm loses a pair of periods if it misses the target with the larger share of late jobs. The
/// order of the arms is random, so with equal arms the loser is a fair coin, whatever the traffic.
/// A sequential sign test on the lost pairs therefore holds under bursts, unlike a test on jobs.
class TargetTally {
public:
    /// At most two consecutive pairs may be open. `target` must outlive the tally.
    void add(const std::string& customer, const settings::WaitTarget& target, std::int64_t pair,
             std::size_t arm, JobCounts counts);
    /// Finds the losers of a pair that gets no more jobs.
    void close(std::int64_t pair);
    /// Forgets the jobs of an open pair.
    void discard(std::int64_t pair);

    bool contains(const std::string& customer) const { return customers_.contains(customer); }
    bool has_counted(const settings::WaitTarget& target) const { return used_.contains(&target); }
    std::size_t customers() const noexcept { return customers_.size(); }
    /// The combinations of customer and target that have a lost pair. Only they can raise an alarm.
    std::size_t tests() const noexcept { return tests_; }

    /// The worst first. With equal arms, the chance that an arm is ever listed is at most 1%.
    /// @param all_tests the sum of tests() over the experiment's groups
    std::vector<MissedTarget> clearly_worse(std::size_t all_tests) const;

private:
    struct Entry {
        const settings::WaitTarget* target;
        std::array<std::array<JobCounts, 2>, 2> open{}; ///< by the pair's parity, and by arm
        std::array<JobCounts, 2> totals{};
        std::array<std::int64_t, 2> lost{};
    };
    void close(Entry& entry, std::int64_t pair);

    std::unordered_map<std::string, std::vector<Entry>> customers_;
    std::set<const settings::WaitTarget*> used_;
    std::size_t tests_ = 0;
};

} // namespace queen::broker
