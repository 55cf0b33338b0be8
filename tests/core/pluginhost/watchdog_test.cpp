#include "pluginhost/plugin_call.hpp"
#include "pluginhost/watchdog.hpp"

#include <gtest/gtest.h>

#include <thread>

namespace queen::pluginhost {
namespace {

[[noreturn]] void hang_in_a_call() {
    const Watchdog watchdog(std::chrono::milliseconds(10), 3);
    const PluginCall call("acme", "take");
    for (;;) {
        const PluginCall inner("acme", "tick_at");
        std::this_thread::yield();
    }
}

TEST(WatchdogDeathTest, AHungCallEndsTheProcessAndNamesThePlugin) {
    EXPECT_DEATH(hang_in_a_call(), R"(the plugin "acme" has hung for 30ms in take\(\))");
}

TEST(Stall, CountsOnlyTheTicksOfOneCallOrOfAThreadThatIsAwaited) {
    CallRecord record;
    Stall stall;
    EXPECT_EQ(stall.tick(record), 0);
    EXPECT_EQ(stall.tick(record, true), 1);
    ++record.sequence;
    EXPECT_EQ(stall.tick(record), 0);
    EXPECT_EQ(stall.tick(record), 1);
    EXPECT_EQ(stall.tick(record), 2);
    record.sequence += 2;
    EXPECT_EQ(stall.tick(record), 0);
}

} // namespace
} // namespace queen::pluginhost
