#include "pluginhost/watchdog.hpp"

#include "pluginhost/crash_report.hpp"
#include "pluginhost/plugin_call.hpp"
#include "settings/values.hpp"

#include <condition_variable>
#include <map>
#include <mutex>

namespace queen::pluginhost {
namespace {

void watch_calls(const std::stop_token& stop, std::chrono::milliseconds tick, int ticks) {
    std::map<const CallRecord*, Stall> stalls;
    std::mutex mutex;
    std::condition_variable_any stopped;
    std::unique_lock lock(mutex);
    while (!stopped.wait_for(lock, stop, tick, [&stop] { return stop.stop_requested(); })) {
        visit_call_records([&](const CallRecord& record) {
            if (stalls[&record].tick(record) >= ticks) {
                abort_for_hang(record.plugin_name(), record.function_name(),
                               settings::format_duration(tick * ticks));
            }
        });
    }
}

} // namespace

Watchdog::Watchdog(std::chrono::milliseconds tick, int ticks) : thread_(watch_calls, tick, ticks) {}

} // namespace queen::pluginhost
