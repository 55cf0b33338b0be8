#pragma once
#include "base/await.hpp"

#include <chrono>

namespace queen::app {

/// A task that runs until the main thread stops it.
/// @thread main
class BackgroundJob {
public:
    std::stop_token token() const { return stop_.get_token(); }
    /// @param task must end soon after token() is stopped
    void start(Task<> task) { ended_ = queen::start(std::move(task)); }
    /// Requests a stop, and waits up to `grace` for the task. The workers must still be running.
    void stop(std::chrono::milliseconds grace = {}) {
        stop_.request_stop();
        if (ended_.valid()) {
            ended_.wait_for(grace);
        }
    }

private:
    std::stop_source stop_;
    std::future<void> ended_;
};

} // namespace queen::app
