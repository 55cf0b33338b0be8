// The cluster-wide switches, which are stored in the database and cached by every broker.
//
// A change applies on the broker that makes it before the call returns. Other brokers reload
// when their work probe finds it, or sooner after a mesh hint. The value in a hint is never
// trusted. A periodic reload covers a broker that has missed both.
#pragma once
#include "base/async_mutex.hpp"
#include "base/clock.hpp"
#include "broker/engine.hpp"

#include <chrono>
#include <stop_token>
#include <string>
#include <string_view>

namespace queen::broker {

class WorkProbe;

/// The defaults apply to switches that were never set.
struct SwitchStates {
    bool maintenance = false;     ///< pushes go to the disk spool
    bool pop_maintenance = false; ///< pops return nothing
    bool timers_schedule = true;  ///< timers are accepted
    bool timers_fire = true;      ///< due timers are delivered
    bool kv = true;               ///< the key-value store and locks are enabled
    friend bool operator==(const SwitchStates&, const SwitchStates&) = default;
};
enum class SwitchKey { maintenance, pop_maintenance, timers_schedule, timers_fire, kv };

/// The name of a switch in plugin::Hint::subject.
std::string_view subject_of(SwitchKey key);

/// Invariant: reloads and changes run one at a time, so an older read never overwrites a change,
/// and the cache and the database apply changes in the same order.
/// @thread any
class Switches {
public:
    struct Options {
        std::chrono::milliseconds interval{60'000}; ///< between reloads
        std::function<void(const std::string&)> log{};
        /// Called when a switch takes a new value, whichever broker set it.
        std::function<void(SwitchKey, bool enabled)> changed{};
        /// Called when this broker has stored a switch, before set() returns.
        std::function<void(SwitchKey, bool enabled)> stored{};
    };

    Switches(store::Database& database, Ticker& ticker, Workers& workers, const Clock& clock,
             Options options)
        : database_(database), ticker_(ticker), workers_(workers), clock_(clock),
          options_(std::move(options)), turn_(workers) {}

    /// Reads the switches. If that fails, it logs the error and keeps the cached values.
    Task<> reload(PendingJob::Request request = {});
    /// Starts a reload, unless one is already waiting to start.
    void request_reload();
    /// Reloads periodically until a stop.
    Task<> run(std::stop_token stop);
    /// Reloads whenever the probe finds a recent change, until a stop.
    Task<> follow(WorkProbe& probe, std::stop_token stop);

    /// After an error the change may have been stored, so a reload follows.
    Task<Result<void>> set(SwitchKey key, bool enabled);

    SwitchStates known() const noexcept;
    bool push_maintenance() const noexcept { return known().maintenance; }
    bool pops_paused() const noexcept { return known().pop_maintenance; }
    bool timers_schedule() const noexcept { return known().timers_schedule; }
    bool timers_fire() const noexcept { return known().timers_fire; }
    bool kv() const noexcept { return known().kv; }

private:
    /// The size and alignment make the atomic lock-free, which pushes and pops rely on.
    struct alignas(8) Cached {
        SwitchStates states;
    };

    void apply(const SwitchStates& states);

    store::Database& database_;
    Ticker& ticker_;
    Workers& workers_;
    const Clock& clock_;
    const Options options_;
    std::atomic<Cached> cached_{};
    bool failing_ = false; ///< the last reload failed; requires `turn_`
    PendingJob pending_reload_;
    AsyncMutex turn_;
};

inline SwitchStates Switches::known() const noexcept {
    static_assert(std::atomic<Cached>::is_always_lock_free);
    return cached_.load().states;
}

} // namespace queen::broker
