// pluginhost/guard.hpp - monitors the calls into a plugin. It counts contract violations by kind
// and logs them with the plugin's name. After three consecutive slow calls of one function, it
// pauses the plugin, and the broker works without the plugin until the pause ends.
//
// The guard runs in the plugin's own process, so it cannot contain a crash or a hang. The folder
// `isolation` does that for candidate sources.
//
// A call is slow if it uses too much CPU time. Elapsed time alone is misleading: on a busy machine,
// any call can be preempted or can wait for a lock whose holder was preempted. However, the clock
// is cheap to read and the thread's CPU time is not. The guard therefore measures only elapsed time
// until a call exceeds the budget. That function is then a suspect, and the guard also measures the
// CPU time of its next calls:
//
//   normal --elapsed time over budget--> suspect --CPU time over budget twice in a row--> paused
//     ^-------CPU time within budget--------'
//
// A call that exceeds the much larger `wait_budget` in elapsed time is slow regardless of its CPU
// time. This catches calls that block, for example on the network.
#pragma once
#include "base/counter.hpp"
#include "pluginhost/host_services.hpp"
#include "pluginhost/plugin_call.hpp"

#include <array>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_set>

namespace queen::pluginhost {

/// The kinds of contract violation. The values index the counters.
enum class Fault {
    error_return = 0, ///< a call returned a non-zero value
    exception,        ///< a call threw a C++ exception
    bad_answer,       ///< a value is outside its enumeration
    bad_name,         ///< a name is empty, over 255 bytes or not UTF-8, or contains NUL
    repeated_name,    ///< one take() offered the same name twice
    too_many_names,   ///< take() offered more names than its limit
    no_names,         ///< take() returned QUEEN_PICK_NAMES but offered no names
    unknown_name,     ///< the database has no such partition; see PluginHost::report()
    slow_call,        ///< a call exceeded its budget
    paused,           ///< three consecutive slow calls paused the plugin
    unsettled,        ///< the broker lost a selection, which was settled without verdicts
    bad_hint,         ///< a mesh delivered a hint with an invalid kind or name
    dropped_hint,     ///< a hint was not published because the mesh was paused
    bad_request,      ///< an invalid host call, such as one for an unknown batch
    out_of_turn,      ///< a host call before start() or after stop()
    died,             ///< the process of an isolated source has ended
};
inline constexpr std::size_t kFaultKinds = 16;
std::string_view to_string(Fault fault) noexcept;

struct FaultCounts {
    std::array<std::uint64_t, kFaultKinds> by_kind{};
    std::uint64_t operator[](Fault fault) const noexcept {
        return by_kind[static_cast<std::size_t>(fault)];
    }
    std::uint64_t total() const noexcept;
};

/// All that a guard has counted.
struct GuardCounters {
    FaultCounts faults;
    bool paused = false;
    Nanoseconds busy{0};
    std::uint64_t reseed_pages = 0;
};

/// The measured functions of all plugin kinds. Consecutive slow calls are counted per function.
enum class Call {
    peek = 0,
    take,
    settle,
    mark,
    released,
    learn,
    forget,
    configured,
    reseed_page,
    reseed_done,
    withheld_until,
    tick,
    stats,
    listened,
    publish,
    peers,
    scheduled,
    answered,
    missed,
    prioritized,
    running,
    consumer_stopped,
};
inline constexpr std::size_t kCalls = 22;
std::string_view to_string(Call call) noexcept;

struct GuardLimits {
    Nanoseconds budget =
        std::chrono::milliseconds(1); ///< CPU time per call, or per thousand items passed to it
    std::uint32_t slow_calls = 3;     ///< consecutive slow calls of one function that start a pause
    Nanoseconds pause = std::chrono::seconds(10);
    Nanoseconds wait_budget = std::chrono::milliseconds(100); ///< elapsed; scaled like `budget`
};

/// @thread any
/// Locks: `mutex_` is a leaf.
class Guard {
public:
    Guard(std::string plugin, GuardLimits limits, const HostServices& services);

    /// Excludes the lifetime of this object from the measured time of the current thread's plugin
    /// call. The host's work in a callback then does not count against the plugin. May be nested.
    class HostTime {
    public:
        explicit HostTime(const Clock& clock) noexcept
            : clock_(clock), before_(host_time_), begin_(clock.now()) {}
        HostTime(const HostTime&) = delete;
        HostTime& operator=(const HostTime&) = delete;
        ~HostTime() { host_time_ = before_ + (clock_.now() - begin_); }

    private:
        const Clock& clock_;
        const Nanoseconds before_;
        const SteadyTime begin_;
    };

    /// Runs and measures one call, and catches and counts its exceptions. `Body` returns int32_t. A
    /// non-zero result is counted as a contract violation unless it equals `fine`.
    /// @param things the number of marks or rows passed to the call; a scan page has up to 10,000
    /// @return the result of the call, or kThrew
    template <class Body>
    std::int32_t run(Call call, Body&& body, std::int32_t fine = 0,
                     std::size_t things = 1) noexcept;
    static constexpr std::int32_t kThrew = INT32_MIN;

    /// Whether the plugin is paused.
    bool paused() const noexcept;
    SteadyTime paused_until() const noexcept;
    /// Whether the source's state for this scope is stale. Returns true once per scope after each
    /// pause or outdate().
    bool stale(std::string_view queue_key, std::string_view group);
    /// Marks the source's state as stale for every scope.
    void outdate() noexcept { outdated_.fetch_add(1, std::memory_order_release); }

    void count(Fault fault, std::string_view detail, std::uint64_t times = 1) noexcept;
    FaultCounts counts() const noexcept;
    /// The elapsed time of all calls into the plugin.
    Nanoseconds busy() const noexcept { return Nanoseconds(busy_nanoseconds_.value()); }
    std::uint64_t reseed_pages() const noexcept { return reseed_pages_.value(); }
    GuardCounters counters() const noexcept { return {counts(), paused(), busy(), reseed_pages()}; }

private:
    /// @param used the CPU time of the call; nullopt if it was not measured
    void measured(Call call, Nanoseconds spent, std::optional<Nanoseconds> used,
                  std::size_t things) noexcept;
    void slow(Call call, std::uint32_t in_a_row) noexcept;
    bool suspect(Call call) const noexcept {
        return services_.thread_time != nullptr &&
               slow_in_a_row_[static_cast<std::size_t>(call)].load(std::memory_order_relaxed) != 0;
    }
    void failed(Call call, const char* what) noexcept;

    static thread_local Nanoseconds host_time_; ///< total time in HostTime scopes on this thread

    const std::string plugin_;
    const GuardLimits limits_;
    const HostServices& services_;
    std::array<std::atomic<std::uint64_t>, kFaultKinds> faults_{};
    std::array<std::atomic<std::uint32_t>, kCalls> slow_in_a_row_{};
    Counter busy_nanoseconds_, reseed_pages_;
    std::atomic<std::int64_t> paused_until_{INT64_MIN};
    std::atomic<std::uint64_t> pauses_{0};
    std::atomic<std::uint64_t> outdated_{0}; ///< number of outdate() calls, including pauses

    std::mutex mutex_;
    std::uint64_t refreshed_for_ = 0;           ///< the `outdated_` value of `refreshed_`
    std::unordered_set<std::string> refreshed_; ///< scopes that stale() has reported since then
};

template <class Body>
std::int32_t Guard::run(Call call, Body&& body, std::int32_t fine, std::size_t things) noexcept {
    const Nanoseconds aside = host_time_;
    const bool suspected = suspect(call);
    const Nanoseconds used = suspected ? services_.thread_time() : Nanoseconds(0);
    const SteadyTime begin = services_.clock->now();
    std::int32_t answer = kThrew;
    // No exception may propagate beyond the plugin boundary.
    try {
        const PluginCall running(plugin_, to_string(call));
        answer = body();
    } catch (const std::exception& e) {
        failed(call, e.what());
    } catch (...) {
        failed(call, "an exception of unknown type");
    }
    const Nanoseconds hosts = host_time_ - aside;
    const Nanoseconds spent = services_.clock->now() - begin - hosts;
    measured(call, spent,
             suspected ? std::optional(services_.thread_time() - used - hosts) : std::nullopt,
             things);
    if (answer != 0 && answer != kThrew && answer != fine) {
        count(Fault::error_return, to_string(call));
    }
    return answer;
}

} // namespace queen::pluginhost
