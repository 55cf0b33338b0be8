// pluginhost/crash_report.hpp - names the plugin and the call if the process crashes in one.
#pragma once
#include <string_view>

namespace queen::pluginhost {

/// Marks the current thread as being in a call of a plugin. May be nested.
class PluginCall {
public:
    /// Both strings must outlive this object.
    PluginCall(std::string_view plugin_name, std::string_view function_name) noexcept;
    PluginCall(const PluginCall&) = delete;
    PluginCall& operator=(const PluginCall&) = delete;
    ~PluginCall();

    const std::string_view plugin, function;

private:
    const PluginCall* const outer_;
};

/// From now on, a fatal signal during a PluginCall writes a line to standard error. The signal then
/// has the effect that it had before.
/// @thread main, before other threads call plugins
void report_plugin_crashes();

} // namespace queen::pluginhost
