// pluginhost/crash_report.hpp - names the plugin and the call if the process crashes in one.
#pragma once
#include <string>
#include <string_view>

namespace queen::pluginhost {

/// Lets a report name the library if one of its own threads crashes. @param symbol any address in
/// it
void note_loaded_library(const std::string& path, const void* symbol);

/// Lets a report follow a stack overflow in the calling thread.
void prepare_thread_for_crash() noexcept;

/// Writes a line about a call that has not returned after `time`, and aborts the process.
[[noreturn]] void abort_for_hang(std::string_view plugin, std::string_view function,
                                 std::string_view time);

/// From now on, a fatal signal during a PluginCall or in a plugin's library writes a line to
/// standard error. The signal then has the effect that it had before.
/// @thread main, before other threads call plugins
void report_plugin_crashes();

} // namespace queen::pluginhost
