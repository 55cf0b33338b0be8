// pluginhost/crash_report.hpp - names the plugin and the call if the process crashes in one.
#pragma once
#include <string>
#include <string_view>
#include <vector>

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

/// Lets a report name the library if one of its own threads crashes. @param symbol any address in
/// it
void note_loaded_library(const std::string& path, const void* symbol);

/// A line that is appended to a file if the plugin, or a thread of its library, crashes.
struct CrashRecord {
    std::string plugin, library, file, line;

    friend auto operator<=>(const CrashRecord&, const CrashRecord&) = default;
};
using CrashRecords = std::vector<CrashRecord>;
/// @return the records that these replace
CrashRecords record_crashes(CrashRecords records);

/// From now on, a fatal signal during a PluginCall or in a plugin's library writes a line to
/// standard error. The signal then has the effect that it had before.
/// @thread main, before other threads call plugins
void report_plugin_crashes();

} // namespace queen::pluginhost
