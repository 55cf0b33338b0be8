#pragma once
#include "base/workers.hpp"

#include <cstddef>
#include <memory>
#include <mutex>

namespace queen {

/// Collects the small tasks that timers post at one instant and runs them in a few worker tasks.
/// Waking a thread for each of them would cost several times their work.
///
/// The ticker runs the timers that are due now before one that is added now, so a burst is complete
/// when it is passed on. Pending tasks belong to the ticker, which may outlive this object.
/// @thread any
class BurstWorkers final : public Workers {
public:
    /// More tasks in a row would delay the requests that are queued behind them.
    static constexpr std::size_t kTasksPerRun = 128;

    BurstWorkers(Workers& workers, Ticker& ticker, const Clock& clock)
        : workers_(workers), ticker_(ticker), clock_(clock) {}

    void post(std::function<void()> task) override;

private:
    struct Run;

    Workers& workers_;
    Ticker& ticker_;
    const Clock& clock_;
    std::mutex mutex_; ///< taken before those of the run and the ticker
    std::weak_ptr<Run> latest_;
};

} // namespace queen
