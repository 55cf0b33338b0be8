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
/// decision, and compares that period's rate with those before and after it.
/// @thread one at a time
class HoldTrial {
public:
    /// Whether about five messages or more arrived per `gather` in the last period.
    bool is_busy() const noexcept { return busy_; }
    bool holds() const noexcept { return current_.holds; }

    void note_hold() noexcept { current_.has_held = true; }
    /// @param took_all only such a claim ends a period, so that no message waits at its border
    /// @param gather the longest hold that the pop allows
    void note_claim(std::uint64_t messages, bool took_all, Nanoseconds gather, SteadyTime now);

private:
    struct Period {
        SteadyTime start{};
        bool holds = false;
        bool has_held = false;
        std::uint64_t messages = 0;
        std::optional<double> rate{}; ///< once it has ended, unless it says nothing about holds
    };

    void evaluate_trial();
    bool next_period_holds() const noexcept;

    Period before_, previous_, current_;
    bool busy_ = false;
    int streak_ = 1;                   ///< periods in a row with the current setting
    int interval_ = 1;                 ///< the periods between two trials
    double effects_ = 0, weights_ = 0; ///< of the trials; older ones fade
};

} // namespace queen::broker
