// pluginhost/watchdog.hpp - ends the broker if a plugin inside it hangs. The broker would otherwise
// lose its threads one by one, while its probes still succeed.
#pragma once
#include <chrono>
#include <thread>

namespace queen::pluginhost {

/// Aborts the process when a call has not returned after `ticks` of this watchdog, and names the
/// plugin on standard error.
class Watchdog {
public:
    explicit Watchdog(std::chrono::milliseconds tick = std::chrono::seconds(1), int ticks = 30);

private:
    std::jthread thread_;
};

} // namespace queen::pluginhost
