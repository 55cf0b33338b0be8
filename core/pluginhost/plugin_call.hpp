// pluginhost/plugin_call.hpp - records which call of which plugin a thread is in, for the reports
// of crashes and for the watchers of hangs.
#pragma once
#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace queen::pluginhost {

/// The outermost call of one thread. It has no pointers, so another process can read it. Read the
/// names only when the call has stalled, or its process has ended.
struct alignas(64) CallRecord {
    std::atomic<std::uint64_t> sequence{0}; ///< is odd during a call
    std::array<char, 32> function{};
    std::array<char, 80> plugin{};

    bool is_in_call() const noexcept { return sequence.load(std::memory_order_acquire) % 2 == 1; }
    std::string function_name() const;
    std::string plugin_name() const;
    /// " in take()", or empty between calls.
    std::string place() const;
    /// The same, but between calls it names the last one.
    std::string latest_place() const;
};

/// Counts the ticks of a watcher during which a thread has neither begun nor ended a call. Unlike
/// elapsed time, they do not pass while the watcher's own process is suspended.
class Stall {
public:
    /// @param is_awaited the thread owes some work, even if it is in no call
    int tick(const CallRecord& record, bool is_awaited = false) noexcept;

private:
    std::uint64_t sequence_ = 0;
    int ticks_ = 0;
};

/// Marks the current thread as being in a call of a plugin. May be nested.
class PluginCall {
public:
    /// Both strings must outlive this object.
    PluginCall(std::string_view plugin, std::string_view function) noexcept;
    PluginCall(const PluginCall&) = delete;
    PluginCall& operator=(const PluginCall&) = delete;
    ~PluginCall();

    /// The innermost call of this thread, or null. A signal handler may call this.
    static const PluginCall* current() noexcept;
    std::string_view plugin() const noexcept { return plugin_; }
    std::string_view function() const noexcept { return function_; }

private:
    const std::string_view plugin_, function_;
    const PluginCall* const outer_;
};

/// From now on, this thread uses `record`, which visit_call_records() leaves out.
void record_calls_in(CallRecord& record) noexcept;
/// Visits the record of each thread that has called a plugin. A record is never freed.
void visit_call_records(const std::function<void(const CallRecord&)>& visitor);

} // namespace queen::pluginhost
