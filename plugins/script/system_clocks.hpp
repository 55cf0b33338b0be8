// The clocks that the host does not provide. All scheduling uses the host's clock.
#pragma once
#include <chrono>
#include <ctime>

namespace queen::script {

inline std::chrono::nanoseconds thread_cpu_time() {
    timespec time{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

/// Real time, also in a simulation. Unlike the CPU time, it needs no system call.
inline std::chrono::nanoseconds steady_time() {
    return std::chrono::steady_clock::now().time_since_epoch();
}

inline std::chrono::duration<double> unix_time() {
    return std::chrono::system_clock::now().time_since_epoch();
}

} // namespace queen::script
