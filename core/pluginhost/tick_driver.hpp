// pluginhost/tick_driver.hpp - calls PluginHost::run_ticks() on the ticker's thread whenever a tick
// is due.
#pragma once
#include "base/workers.hpp"

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>

namespace queen::pluginhost {

/// To set it up, create the driver and use its pull() as HostServices::tick_at. Then create the
/// PluginHost, load the plugins and pass run_ticks() to start(). Stop the driver before the
/// PluginHost is destroyed.
///
/// Invariant: at most one task is scheduled, for the earliest time requested.
/// Locks: `running_` -> `mutex_`. The ticker is called with `mutex_` held and never calls back
/// synchronously. Plugins run with only `running_` held, so they may call tick_at().
/// @thread any
class TickDriver final : public std::enable_shared_from_this<TickDriver> {
public:
    /// Returns a shared_ptr, because a task that the ticker has already dequeued may run after the
    /// driver is destroyed. The task holds a weak_ptr to detect that.
    static std::shared_ptr<TickDriver> make(Ticker& ticker, const Clock& clock) {
        return std::shared_ptr<TickDriver>(new TickDriver(ticker, clock));
    }
    TickDriver(const TickDriver&) = delete;
    TickDriver& operator=(const TickDriver&) = delete;
    ~TickDriver() { stop(); }

    /// @param run runs the ticks that are due at the given time and returns the time of the next
    /// run
    void start(std::function<SteadyTime(SteadyTime now)> run);
    /// Schedules a run no later than `when`. Does nothing before start() or after stop().
    void pull(SteadyTime when);
    /// When this returns, `run` is not running and will not run again. Do not call it from `run`.
    void stop();

private:
    TickDriver(Ticker& ticker, const Clock& clock) : ticker_(ticker), clock_(clock) {}
    void run_due(std::uint64_t task);
    void arm(SteadyTime when); // Requires mutex_.

    Ticker& ticker_;
    const Clock& clock_;
    std::mutex running_;
    std::mutex mutex_;
    std::function<SteadyTime(SteadyTime)> run_; ///< empty while stopped
    SteadyTime armed_for_ = SteadyTime::max();
    Ticker::Id armed_ = 0;
    std::uint64_t last_task_ = 0; ///< identifies the current task, to ignore one cancelled too late
};

} // namespace queen::pluginhost
