// Runs the tasks that one broker at a time does for the whole cluster.
//
// Each task has a row in the database, which every broker polls. The broker that finds the task due
// takes a lease on it, runs it and releases it. The due time advances at the release, so a broker
// that dies delays the task only until its lease expires.
//
// A run that outlasts its lease may overlap another broker's run. No second lock prevents that,
// because a session lock would outlive a broker that hangs. Instead, each step of a task is one
// transaction that locks and rechecks what it changes, so an overlap only repeats work.
#pragma once
#include "base/clock.hpp"
#include "base/histogram.hpp"
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/engine.hpp"

#include <chrono>
#include <deque>
#include <mutex>
#include <stop_token>
#include <string>
#include <vector>

namespace queen::broker {

class WorkProbe;

/// Tells a running task when it must end.
/// @thread any
class TaskLease {
public:
    TaskLease(const Clock& clock, SteadyTime end, std::stop_token stop)
        : clock_(clock), end_(end), stop_(std::move(stop)) {}

    /// A task calls this between statements, and leaves the remaining work to its next run.
    /// @errors shutting_down: the broker is stopping, or the lease is about to expire
    Result<void> check() const;

private:
    const Clock& clock_;
    const SteadyTime end_;
    const std::stop_token stop_;
};

/// One run of a task. The error shutting_down means that work is left: it is not a failure, and the
/// task is due again at once. After any other result it is due a period later.
using TaskFunction = std::function<Task<Result<void>>(const TaskLease&)>;
/// Does one batch of work, and returns whether there may be more.
using BatchStep = std::function<Task<Result<bool>>()>;

/// Repeats a step until it has no more work, it fails, or the lease ends.
Task<Result<void>> run_batches(BatchStep step, const TaskLease& lease);

/// Invariant: a task has one run at a time on this broker.
/// Locks: `mutex_` is a leaf.
class Scheduler {
public:
    struct Options {
        std::string holder; ///< identifies this broker in the leases
        /// Logs that a task has begun to fail, or has recovered.
        std::function<void(const std::string& line)> warn;
        WorkProbe* probe = nullptr; ///< null: it tries to claim each task at every poll
    };
    struct TaskStats {
        std::string name;
        std::uint64_t runs = 0; ///< that did not fail
        std::uint64_t failures = 0;
        bool held = false;                 ///< this broker is running the task
        std::chrono::milliseconds late{0}; ///< how overdue the last run was when it started
        LatencyHistogram::Snapshot duration{};
    };

    Scheduler(store::Database& database, Ticker& ticker, Workers& workers, const Clock& clock,
              Options options)
        : database_(database), ticker_(ticker), workers_(workers), clock_(clock),
          options_(std::move(options)) {}

    /// Adds a task, before run(). The period of the broker that started last applies to all.
    /// @param name the same on every broker
    void add(std::string name, std::chrono::milliseconds period, TaskFunction function);
    void add_batched(std::string name, std::chrono::milliseconds period, BatchStep step);

    /// Ends after a stop, once the running tasks have ended and released their leases.
    Task<> run(std::stop_token stop);

    /// @thread any
    std::vector<TaskStats> stats() const;

    static std::chrono::milliseconds poll_interval(std::chrono::milliseconds period);
    static std::chrono::milliseconds lease_time(std::chrono::milliseconds period);

private:
    struct Entry {
        std::string name;
        std::chrono::milliseconds period{0};
        TaskFunction function;
        bool registered = false;
        bool failing = false; ///< the last run failed
        LatencyHistogram duration;
        TaskStats stats; ///< requires `mutex_`
    };

    Task<> poll(Entry& task, std::stop_token stop);
    Task<Result<void>> run_if_due(Entry& task, std::stop_token stop);
    void log_change(Entry& task, const Result<void>& result) const;

    store::Database& database_;
    Ticker& ticker_;
    Workers& workers_;
    const Clock& clock_;
    const Options options_;
    std::deque<Entry> tasks_;
    mutable std::mutex mutex_;
};

} // namespace queen::broker
