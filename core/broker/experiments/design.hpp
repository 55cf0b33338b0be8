// What an experiment's route determines: when each arm serves, and what decides between them.
#pragma once
#include "base/clock.hpp"
#include "settings/wait_targets.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace queen::broker {

/// What decides an experiment.
struct Criterion {
    std::string metric{}; ///< the key of the only metric that decides; empty for all
    std::string keys{};   ///< the wait counts only for these; see matches_key(). Empty for all.
    std::vector<settings::WaitTarget> targets{}; ///< judge each customer, in place of the wait
    bool guard = false;                          ///< see find_harm()
};

/// Divides the database's time into pairs of periods, and gives each arm one period of a pair. The
/// order depends only on the route and the time, so all brokers choose the same arm.
class Schedule {
public:
    /// Brokers store the counts of shorter periods together.
    static constexpr std::chrono::seconds kShortestBatch{2};
    /// The time that brokers have to store their counts.
    static constexpr std::chrono::seconds kGrace{3};

    /// @param route seeds the order of the arms
    Schedule(std::string_view route, Nanoseconds period);

    Nanoseconds period() const noexcept { return period_; }
    /// The time at the start of each period that is not measured, because the arm inherits stale
    /// candidates and the other arm's backlog.
    Nanoseconds discarded() const noexcept { return period_ / 3; }
    Nanoseconds left_of_period(WallTime time) const noexcept;
    bool is_measured(WallTime time) const noexcept;
    std::int64_t pair_at(WallTime time) const noexcept;
    /// @return 0 for arm a, 1 for arm b
    std::size_t arm_at(WallTime time) const noexcept;
    /// The last time at which brokers were to store their counts.
    WallTime last_batch(WallTime time) const noexcept;
    /// The last pair whose counts are complete. The jobs that a pair leaves waiting count when they
    /// are claimed, so the following pair must have ended too.
    std::int64_t last_complete_pair(WallTime time) const noexcept;

private:
    std::uint64_t seed_ = 0;
    Nanoseconds period_;
};

struct Design {
    Schedule schedule;
    Criterion criterion{};
};

} // namespace queen::broker
