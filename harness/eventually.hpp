#pragma once
#include <algorithm>
#include <chrono>
#include <functional>
#include <thread>

namespace queen::test {

/// Polls until the condition holds. The pauses grow, so that a short wait stays short, and a long
/// one leaves the processor to the work that it waits for.
/// @return false if the timeout passes first
inline bool eventually(const std::function<bool()>& condition,
                       std::chrono::nanoseconds timeout = std::chrono::minutes(1)) {
    constexpr std::chrono::milliseconds kLongestPause{20};
    const auto deadline = std::chrono::steady_clock::now() + timeout;
    std::chrono::milliseconds pause{1};
    while (!condition()) {
        if (std::chrono::steady_clock::now() >= deadline) {
            return false;
        }
        std::this_thread::sleep_for(pause);
        pause = std::min(2 * pause, kLongestPause);
    }
    return true;
}

} // namespace queen::test
