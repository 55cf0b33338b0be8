// Runs the broker's tasks and SQL statements on one set of threads.
//
// There is a thread for each connection, and one more for each core. A thread takes a connection
// for one statement and returns it before the continuation runs, so no connection is held while a
// response is rendered. A broken connection is reopened by the next job that gets it, before that
// job's statement is sent.
//
// The executor joins four parts under one mutex:
//
//   WorkerThreads   which thread runs, and when another is woken
//   JobQueue        which statement gets the next connection
//   ConnectionPool  which connection it gets
//   ConnectBackoff  whether a closed connection may be opened
#pragma once
#include "base/histogram.hpp"
#include "base/workers.hpp"
#include "store/pool/connect_backoff.hpp"
#include "store/pool/connection_pool.hpp"
#include "store/pool/job_queue.hpp"
#include "store/pool/worker_threads.hpp"

#include <deque>

namespace queen::store {

/// Invariant: each submitted job has its `done` called exactly once.
/// Locks: `stop_mutex_` -> `mutex_`. No statement, continuation or task runs under `mutex_`.
class Executor final : public Workers, private WorkerThreads::Source {
public:
    struct Options {
        std::size_t sessions = 8;
        std::size_t spare_sessions = 0; ///< only a flow that runs nothing may take these
        std::size_t spare_threads = 0;  ///< in addition to one per session; 0: one per core
        std::chrono::milliseconds backoff_first{250};
        std::chrono::milliseconds backoff_longest{2'000};
        /// How long queued work may stand still before one more thread is woken (guess).
        std::chrono::milliseconds stall{2};
        /// A session keeps its cached plans, which take tens of megabytes, until it is closed.
        std::chrono::seconds idle_timeout{45};
    };
    using SessionFactory = std::function<std::unique_ptr<Session>()>;

    /// Starts the threads. The sessions connect when they are first used.
    Executor(Options options, const SessionFactory& make,
             const Clock& clock = SystemClock::instance());
    ~Executor() override; ///< stops without a grace period

    /// @thread any
    void post(std::function<void()> task) override;

    /// Runs `call` when its flow gets a connection. Passes the result to `done`, on a worker and
    /// after the connection is back in the pool. After stop(), `done` runs in the caller.
    /// @errors (to done) unavailable: no connection by `deadline`, or an outage; shutting_down
    /// @thread any
    void submit(Flow flow, SteadyTime deadline, std::function<Result<Rows>(Session&)> call,
                std::function<void(Result<Rows>)> done, Repeat repeat = Repeat::never);

    /// Closes each connection as soon as it is idle. Later jobs connect again.
    /// @thread any
    void retire_connections();

    /// Fails the waiting jobs with shutting_down, cuts off the statements that are still running
    /// after `grace`, and runs tasks until none is left. It also waits for a connection attempt in
    /// progress, which connect_timeout limits.
    /// @thread any, not a worker
    void stop(std::chrono::milliseconds grace);

    struct LaneStatistics {
        std::size_t waiting = 0, running = 0;
        std::uint64_t done = 0;              ///< ran, with any result
        std::uint64_t expired = 0;           ///< did not run: no connection in time
        std::uint64_t refused = 0;           ///< did not run: an outage, or shutdown
        std::uint64_t failed = 0;            ///< ran, and returned an error
        LatencyHistogram::Snapshot waited{}; ///< by the jobs that got a connection
    };
    struct Statistics {
        std::array<LaneStatistics, kLanes> lanes; ///< by Lane
        std::size_t tasks_waiting = 0;
        std::size_t sessions = 0, in_use = 0;
        std::size_t open = 0, broken = 0; ///< the other sessions were never opened
        std::uint64_t timeouts = 0;       ///< of statements
        std::uint64_t connects = 0;       ///< connections opened for the first time
        std::uint64_t resets = 0;         ///< connections reopened
        std::uint64_t repeats = 0;        ///< reads that ran again on a new connection
        bool outage = false;
    };
    /// @thread any
    Statistics statistics() const;

    /// Checks the deadlines again, for tests whose clock has jumped.
    void wake();
    /// Waits until no task or statement runs or can start.
    /// @return the number of tasks and statements so far
    /// @thread any, not a worker
    std::uint64_t wait_until_idle();

private:
    using Lock = WorkerThreads::Lock;
    using Connection = ConnectionPool::Connection;

    bool run_next(Lock& lock, bool& ran_task) override;
    bool has_work() override { return !tasks_.empty() || jobs_.can_start(usable()); }
    std::uint64_t progress() const override { return dequeued_; }
    std::size_t blocked() const override { return pool_.in_use(); }
    bool has_due_work(SteadyTime now) const override;
    SteadyTime next_check(SteadyTime now) const override;

    // These require `mutex_`. Those that take the lock release it while they work.
    void run_task(Lock& lock);
    void run_job(Lock& lock, std::unique_ptr<Job> job);
    void reject(Lock& lock, std::unique_ptr<Job> job, Error error);
    void probe_limit(Lock& lock);
    bool limited() const { return backoff_.limited() && pool_.any_live(); }
    bool limit_probe_due() const;
    std::size_t usable() const { return limited() ? pool_.idle_and_open() : pool_.idle(); }
    void check_in(Connection& connection);
    void end_attempt(ConnectBackoff::Attempt attempt, Connection& connection,
                     const Result<void>& connected);
    void warn_saturated(Lane lane);

    // These run without `mutex_`.
    std::optional<Result<Rows>> execute(const Job& job, Connection& connection);
    Result<bool> make_ready(Connection& connection);
    void finish(std::unique_ptr<Job> job, Result<Rows> result);

    const Options options_;
    const Clock& clock_;
    std::mutex stop_mutex_;
    mutable std::mutex mutex_;
    std::condition_variable all_idle_; ///< no connection is in use
    std::deque<std::function<void()>> tasks_;
    JobQueue jobs_;
    ConnectionPool pool_;
    ConnectBackoff backoff_;
    WorkerThreads threads_;
    std::uint64_t dequeued_ = 0; ///< tasks and jobs
    Statistics counts_;          ///< only the counters
    std::array<LatencyHistogram, kLanes> waits_;
    SteadyTime next_saturation_warning_ = SteadyTime::min();
};

} // namespace queen::store
