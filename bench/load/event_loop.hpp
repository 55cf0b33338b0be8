#pragma once
#include "app/embedded/child_process.hpp"
#include "base/clock.hpp"

#include <functional>
#include <map>

namespace queen::bench {

inline SteadyTime now() {
    return SystemClock::instance().now();
}

inline double to_seconds(Nanoseconds time) {
    return std::chrono::duration<double>(time).count();
}

/// A single-threaded epoll loop with timers. Exceptions from callbacks leave through run_until().
class EventLoop {
public:
    using Callback = std::function<void()>;

    EventLoop();

    /// Calls `ready` while the descriptor has one of the epoll `events`, until it is closed.
    /// Another call for the same descriptor replaces the events. The loop keeps the pointer.
    void watch(int descriptor, std::uint32_t events, Callback* ready);
    void at(SteadyTime time, Callback callback);
    /// Dispatches events until `done` returns true or the deadline passes. @return done()
    bool run_until(SteadyTime deadline, const std::function<bool()>& done);

private:
    void wait(SteadyTime until);

    app::UniqueFd epoll_;
    app::UniqueFd alarm_; ///< a timerfd, because epoll's own timeout counts whole milliseconds
    SteadyTime alarm_time_{};
    std::multimap<SteadyTime, Callback> timers_;
};

} // namespace queen::bench
