// The one place of a measurement that sleeps: load is offered at a rate, and figures are read at
// the end of a stretch of time, so there is nothing to wait for. Tests have no use for it.
#include "pause.hpp"

#include "base/clock.hpp"

#include <thread>

namespace queen::bench {

void pause(std::chrono::nanoseconds time) {
    std::this_thread::sleep_for(time);
}

bool poll_until(std::chrono::nanoseconds timeout, const std::function<bool()>& condition) {
    const SteadyTime deadline = SystemClock::instance().now() + timeout;
    while (!condition()) {
        if (SystemClock::instance().now() >= deadline) {
            return false;
        }
        pause(std::chrono::milliseconds(10));
    }
    return true;
}

} // namespace queen::bench
