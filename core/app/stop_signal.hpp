#pragma once
#include <csignal>
#include <functional>
#include <future>
#include <stop_token>
#include <thread>

namespace queen::app {

/// Waits for the signal that ends the program, on its own thread so that a slow startup can be
/// interrupted. SIGINT and SIGTERM always end it. SIGHUP requests a reload, unless the terminal has
/// closed: that ends the program too (except under nohup), so that no database is left behind.
///
/// Made before any other thread: they inherit the mask, so that only ours sees the signals.
class StopSignal {
public:
    /// @param reload called on the signal thread
    explicit StopSignal(std::function<void()> reload);
    ~StopSignal();
    StopSignal(const StopSignal&) = delete;
    StopSignal& operator=(const StopSignal&) = delete;

    /// Asked to stop once the signal came.
    std::stop_token token() const noexcept { return source_.get_token(); }
    /// Blocks until it comes. @return its number
    int wait() { return number_.get(); }

private:
    sigset_t signals_{};
    std::stop_source source_;
    std::promise<int> came_;
    std::future<int> number_ = came_.get_future();
    std::thread thread_;
};

} // namespace queen::app
