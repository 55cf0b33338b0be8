#pragma once
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/engine.hpp"

#include <map>
#include <mutex>
#include <stop_token>
#include <string>
#include <vector>

namespace queen::broker {

/// Finds out, with one statement, which background jobs have work. A job that has found none waits
/// here instead of polling.
///
/// A statement that fails wakes every job, so that each handles the failure in its own way.
///
/// Locks: `mutex_` is a leaf.
/// @thread any
class WorkProbe {
public:
    // The subjects. A due maintenance task is a subject too, under its name.
    static constexpr const char* kStaging = "staging";   ///< queen.enqueue has been used
    static constexpr const char* kChecks = "checks";     ///< a job's check or a notice is due
    static constexpr const char* kLimits = "limits";     ///< a queue has maxPending
    static constexpr const char* kPeers = "peers";       ///< another broker is running
    static constexpr const char* kSwitches = "switches"; ///< one has just been set

    /// The documented delay of a job's check.
    static constexpr std::chrono::milliseconds kLongestInterval{400};

    WorkProbe(store::Database& database, Ticker& ticker, Workers& workers, const Clock& clock)
        : database_(database), ticker_(ticker), workers_(workers), clock_(clock) {}

    Task<> run(Nanoseconds interval, std::stop_token stop);

    /// Continues on a worker when a later result has the subject, after `timeout`, or at a stop.
    Task<> wait_for(std::string subject, std::stop_token stop,
                    Nanoseconds timeout = std::chrono::hours(1));
    /// Whether the last result had the subject. True if there is no such result.
    bool may_have(const std::string& subject) const;

private:
    Task<SteadyTime> run_round(Nanoseconds interval);
    std::stop_token next_signal(const std::string& subject);
    void publish(std::optional<std::vector<std::string>> subjects);
    bool includes(const std::string& subject) const; ///< requires `mutex_`

    store::Database& database_;
    Ticker& ticker_;
    Workers& workers_;
    const Clock& clock_;
    mutable std::mutex mutex_;
    std::optional<std::vector<std::string>> subjects_;
    std::map<std::string, std::stop_source> signals_; ///< of the subjects that jobs wait for
};

} // namespace queen::broker
