// broker/pop/fill_wait.hpp - a pop that found less than its batch waits for more.
#pragma once
#include "metrics/activity.hpp"

#include <queen/plugin/types.hpp>

#include <cstdint>
#include <optional>

namespace queen::broker {

/// Delays one pop so that its batch can fill (minPopWaitTime or gather). The wait begins when some
/// messages are ready, but fewer than a batch. It ends when the batch is full, the wait time has
/// elapsed or the caller's deadline arrives, whichever comes first. The pop then claims whatever is
/// available.
/// @thread one poll at a time
class FillWait {
public:
    FillWait(SteadyTime deadline, metrics::PopCounters& counters) noexcept
        : deadline_(deadline), counters_(counters) {}

    /// Whether it waits already.
    bool waits() const noexcept { return since_.has_value(); }
    bool began_before(SteadyTime time) const noexcept { return since_ && *since_ < time; }
    /// Something is ready. @return until when the pop waits for more; nullopt: it claims now
    /// @param time the longest wait; zero: none
    /// @param batch of the pop; one message is always full
    /// @param ready messages, as far as known; nullopt: nobody can tell, so the time is waited out
    std::optional<SteadyTime> until(Nanoseconds time, std::int32_t batch,
                                    std::optional<std::uint64_t> ready, SteadyTime now);
    /// Nothing is ready any more, or the pop ends.
    void end(SteadyTime now);

private:
    const SteadyTime deadline_;
    metrics::PopCounters& counters_;
    std::optional<SteadyTime> since_;
};

} // namespace queen::broker
