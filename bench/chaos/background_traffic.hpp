#pragma once
#include "load/traffic.hpp"

#include <atomic>
#include <future>
#include <mutex>

namespace queen::bench {

/// Runs started Traffic on its own thread, so that requests continue while a fault blocks the
/// caller. The caller must not touch the Traffic during the lifetime of this object.
class BackgroundTraffic {
public:
    explicit BackgroundTraffic(Traffic& traffic);
    ~BackgroundTraffic() { stopping_ = true; }

    void disconnect_clients() { disconnect_ = true; }
    /// Waits until further messages are pushed and delivered. Rethrows the thread's exception.
    bool await_progress(Nanoseconds timeout);
    /// Waits for the next response with status 429.
    bool await_throttling(Nanoseconds timeout) const;
    /// Leaves out acks whose leases had ended. A lease of a second can end on a busy machine.
    std::int64_t failed_requests() const { return failed_requests_; }
    /// The error of the last such request.
    std::string last_error() const;
    /// Waits for the next failed request.
    bool await_error(Nanoseconds timeout) const;

private:
    void run(Traffic& traffic);

    std::atomic<bool> stopping_{false}, disconnect_{false};
    std::atomic<std::int64_t> pushed_{0}, delivered_{0}, throttled_{0}, errors_{0};
    std::atomic<std::int64_t> failed_requests_{0};
    mutable std::mutex mutex_;
    std::string last_error_;
    std::future<void> thread_; ///< its destructor joins
};

} // namespace queen::bench
