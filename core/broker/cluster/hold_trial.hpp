#pragma once
#include "base/clock.hpp"

#include <cstdint>
#include <optional>

namespace queen::broker {

/// Decides whether a consumer group's pops are worth holding.
///
/// A hold pays only while messages arrive quickly. It does harm if the producers wait for the
/// consumers, as a chain of jobs or a caller that awaits a result does. No message shows that, so
/// this class measures it: it divides time into periods, runs an occasional one against its own
/// decision, and compares the rates of neighbouring periods.
/// @thread one at a time
class HoldTrial {
public:
    /// Whether about two messages or more arrived per `gather` in the last period.
    bool is_busy() const noexcept { return busy_; }
    bool holds() const noexcept { return current_.holds; }

    void note_hold() noexcept { current_.has_held = true; }
    /// A period ends with a claim, so that no message is left waiting at its border.
    /// @param gather the longest hold that the pop allows
    void note_claim(std::uint64_t messages, Nanoseconds gather, SteadyTime now);

private:
    struct Period {
        SteadyTime start{};
        bool holds = false;
        bool has_held = false;
        std::uint64_t messages = 0;
    };

    void compare(double rate_with_holds, double rate_without);
    bool holds_slow_arrivals() const noexcept;

    Period current_;
    bool busy_ = false;
    int streak_ = 0;                      ///< earlier periods in a row with the current setting
    std::optional<double> previous_rate_; ///< nullopt: the last period showed nothing
    double effects_ = 0, weights_ = 0;    ///< of the comparisons; older ones fade
};

} // namespace queen::broker
