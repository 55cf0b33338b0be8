#pragma once
#include "base/clock.hpp"

#include <queen/plugin/candidates.hpp>

#include <optional>
#include <vector>

namespace queen::broker {

/// One reading of both clocks, to convert many times consistently.
struct ClockPair {
    SteadyTime steady = SystemClock::instance().now();
    WallTime wall = SystemClock::wall();

    SteadyTime steady_time(WallTime time) const { return steady - (wall - time); }
};

/// The columns of log_backlogs_v1: an element for each partition, or none if none was requested.
struct Backlogs {
    std::optional<plugin::Backlog> at(std::size_t index, const ClockPair& now) const {
        if (index >= messages.size()) {
            return std::nullopt;
        }
        return plugin::Backlog{messages[index], now.steady_time(oldest.at(index))};
    }

    std::vector<std::uint64_t> messages;
    std::vector<WallTime> oldest;
};

} // namespace queen::broker
