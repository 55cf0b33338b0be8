#pragma once
#include "base/clock.hpp"
#include "base/workers.hpp"
#include "ports/store.hpp"

#include <chrono>
#include <mutex>
#include <vector>

namespace queen::broker {

/// Checks whether the database accepts writes, within a fixed time whatever the database does.
/// Concurrent checks share one probe, so health requests use at most one connection.
///
/// Locks: `mutex_` is a leaf.
/// @thread any
class Readiness {
public:
    static constexpr std::chrono::seconds kTimeout{2};

    Readiness(Store& store, Ticker& ticker, const Clock& clock)
        : store_(store), ticker_(ticker), clock_(clock) {}

    /// `done` must be short: it may run on the ticker's thread.
    /// @errors timeout, or the probe's error
    void check(Done<void> done);

private:
    enum class State { idle, probing, overdue };

    /// Reports `result` to the waiting checks, unless probe number `probe` has already returned.
    void report(std::uint64_t probe, State next, const Result<void>& result);

    Store& store_;
    Ticker& ticker_;
    const Clock& clock_;
    std::mutex mutex_;
    State state_ = State::idle;
    std::uint64_t probes_ = 0;
    std::vector<Done<void>> waiting_;
};

} // namespace queen::broker
