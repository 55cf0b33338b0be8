#include "chaos/background_traffic.hpp"

#include "harness/eventually.hpp"

namespace queen::bench {

using namespace std::chrono_literals;

BackgroundTraffic::BackgroundTraffic(Traffic& traffic)
    : thread_(std::async(std::launch::async, [this, &traffic] { run(traffic); })) {}

void BackgroundTraffic::run(Traffic& traffic) {
    while (!stopping_) {
        traffic.run_until(now() + 5ms, [] { return false; });
        if (disconnect_.exchange(false)) {
            traffic.disconnect_clients();
        }
        pushed_ = traffic.statistics().pushed;
        delivered_ = traffic.statistics().delivered;
        throttled_ = traffic.statistics().throttled;
        errors_ = traffic.statistics().errors;
        if (const auto failed = errors_ - traffic.statistics().ended_leases;
            failed > failed_requests_) {
            const std::lock_guard lock(mutex_);
            last_error_ = traffic.statistics().last_error;
            failed_requests_ = failed;
        }
    }
}

bool BackgroundTraffic::await_progress(Nanoseconds timeout) {
    return test::eventually(
        [this, pushed = pushed_.load(), delivered = delivered_.load()] {
            if (thread_.wait_for(0s) == std::future_status::ready) {
                thread_.get();
            }
            return pushed_ > pushed && delivered_ > delivered;
        },
        timeout);
}

bool BackgroundTraffic::await_throttling(Nanoseconds timeout) const {
    return test::eventually([this, before = throttled_.load()] { return throttled_ > before; },
                            timeout);
}

std::string BackgroundTraffic::last_error() const {
    const std::lock_guard lock(mutex_);
    return last_error_;
}

bool BackgroundTraffic::await_error(Nanoseconds timeout) const {
    return test::eventually([this, before = errors_.load()] { return errors_ > before; }, timeout);
}

} // namespace queen::bench
