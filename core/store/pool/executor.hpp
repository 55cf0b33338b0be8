// store/pool/executor.hpp - the threads of the broker and the sessions they share.
//
// S sessions, S + cores threads. A thread takes a session for one statement and puts it back before
// the continuation runs, so that nobody ever holds a session while rendering or waiting (PL-6).
// Waiting for a session is standing in a lane with a deadline:
//
//   submit() -> flow (FIFO) -> [session free, lane entitled] -> call(session) -> session back ->
//   done
//                    \-> deadline passes: done(unavailable "pool") without running
//
// Lanes with waiting jobs take turns. A lane that runs nothing goes first, and one session stays
// reserved for each such lane, so a busy lane cannot block the others. The flows within a lane take
// turns too. A flow that is already running leaves the spare sessions to flows that are not, so one
// tenant's statements cannot take every session while they wait for locks.
//
// Waking a thread costs more than a short task. New work therefore wakes a thread only while fewer
// than one per core are running tasks; threads that wait for the database do not count. A monitor
// thread wakes one more when the queue stops moving, so a slow task cannot hold up the rest.
//
// If a connect fails while other sessions are connected, the database limits our connections. The
// job goes back to its lane, and the lanes share the open sessions. While jobs wait, a worker tries
// to open one more every 2 s.
//
// A connect that fails while no session is connected opens an outage: until its backoff is over
// (250 ms, doubling to 2 s, one for the whole executor) jobs fail at once with unavailable; then
// one job at a time tries. The first success closes the outage. A session whose link broke is
// opened anew by the next job that gets it, before that job's statement is sent (PL-9).
#pragma once
#include "base/clock.hpp"
#include "base/histogram.hpp"
#include "base/result.hpp"
#include "base/workers.hpp"
#include "store/pool/idle_workers.hpp"
#include "store/pool/session.hpp"

#include <array>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace queen::store {

inline constexpr std::size_t kLanes = 4;

/// A queue of jobs within a lane. The owner is usually a tenant; jobs without one share a flow.
struct Flow {
    Flow(Lane lane_in, std::string owner_in = {}) : lane(lane_in), owner(std::move(owner_in)) {}

    Lane lane;
    std::string owner;
};

/// Invariant: each submitted job has its `done` called exactly once.
/// Invariant: running sessions + idle sessions = S.
/// Locks: `mutex_` is a leaf; neither sessions, calls, continuations nor tasks run under it.
class Executor final : public Workers {
public:
    struct Options {
        std::size_t sessions = 8;
        std::size_t spare_sessions = 0; ///< only a flow that runs nothing may take these
        std::size_t spare_threads = 0;  ///< beside one per session; 0: one per core
        std::chrono::milliseconds backoff_first{250};
        std::chrono::milliseconds backoff_longest{2'000};
        /// How long queued work may stand still before one more thread is woken (guess).
        std::chrono::milliseconds stall{2};
    };
    using SessionFactory = std::function<std::unique_ptr<Session>()>;

    /// Starts the threads. Sessions are made here and connect when first used.
    Executor(Options options, const SessionFactory& make,
             const Clock& clock = SystemClock::instance());
    ~Executor() override; ///< stop(0)

    /// @thread any
    void post(std::function<void()> task) override;

    /// Runs `call` with a session as soon as the lane is entitled to one, then `done` with what it
    /// returned, on a worker and after the session was given back. `done` gets instead:
    /// unavailable - no session until `deadline`, or the database is away; shutting_down.
    /// After stop() has returned there are no workers: `done` then runs in the caller.
    /// @thread any
    template <class X>
    void submit(Flow flow, SteadyTime deadline, std::function<Result<X>(Session&)> call,
                std::function<void(Result<X>)> done, Repeat repeat = Repeat::never) {
        enqueue(std::make_unique<TypedJob<X>>(std::move(flow), deadline, repeat, std::move(call),
                                              std::move(done)));
    }

    /// Ends everything: what waits fails with shutting_down, statements that run may end within
    /// `grace` and are then cut off, tasks run until none is left. A connect that is under way is
    /// waited for as well (its time is bounded by connect_timeout).
    /// @thread any, not a worker
    void stop(std::chrono::milliseconds grace);

    struct LaneStatistics {
        std::size_t waiting = 0, running = 0;
        std::uint64_t done = 0;              ///< calls that ran, whatever they returned
        std::uint64_t expired = 0;           ///< never ran: no session in time
        std::uint64_t refused = 0;           ///< never ran: the database was away, or shutdown
        std::uint64_t failed = 0;            ///< of `done`: returned an error
        LatencyHistogram::Snapshot waited{}; ///< for a session, those that got one
    };
    struct Statistics {
        std::array<LaneStatistics, kLanes> lanes; ///< by Lane
        std::size_t tasks_waiting = 0;
        std::size_t sessions = 0, in_use = 0;
        std::size_t open = 0, broken = 0; ///< of all; the rest was never opened
        std::uint64_t timeouts = 0;       ///< statements that ran over their time
        std::uint64_t connects = 0;       ///< links opened for the first time
        std::uint64_t resets = 0;         ///< links opened anew
        std::uint64_t repeats = 0;        ///< reads that ran again on a fresh link
        bool outage = false;              ///< no session can connect
    };
    /// @thread any
    Statistics statistics() const;

    /// Looks at the deadlines again: for tests whose clock jumped.
    void wake();

private:
    struct Slot {
        std::unique_ptr<Session> session;
        bool ever_open = false;
        bool open = false;
        bool in_use = false;
        bool live = false; ///< open, or about to connect
    };

    /// One statement on its way. Steps: run() or fail(), then finish().
    class Job {
    public:
        Job(Flow flow, SteadyTime deadline, Repeat repeat)
            : lane_(flow.lane), owner_(std::move(flow.owner)), deadline_(deadline),
              repeat_(repeat) {}
        virtual ~Job() = default;
        virtual void run(Session& session) = 0; ///< keeps the outcome
        virtual void fail(Error error) = 0;     ///< replaces the outcome
        virtual const Error* error() const = 0; ///< of the outcome
        virtual void finish() = 0;              ///< hands the outcome to `done`

        const Lane lane_;
        const std::string owner_;
        const SteadyTime deadline_;
        const Repeat repeat_;
    };

    template <class X>
    class TypedJob final : public Job {
    public:
        TypedJob(Flow flow, SteadyTime deadline, Repeat repeat,
                 std::function<Result<X>(Session&)> call, std::function<void(Result<X>)> done)
            : Job(std::move(flow), deadline, repeat), call_(std::move(call)),
              done_(std::move(done)) {}
        void run(Session& session) override { outcome_.emplace(call_(session)); }
        void fail(Error error) override { outcome_.emplace(tl::unexpected(std::move(error))); }
        const Error* error() const override {
            return outcome_ && !*outcome_ ? &outcome_->error() : nullptr;
        }
        void finish() override {
            call_ = nullptr; // what it captured is not needed while done renders
            done_(std::move(*outcome_));
        }

    private:
        std::function<Result<X>(Session&)> call_;
        std::function<void(Result<X>)> done_;
        std::optional<Result<X>> outcome_;
    };

    struct Waiting;
    using Queue = std::list<Waiting>;
    using Deadlines = std::multimap<SteadyTime, Queue::iterator>;
    struct Waiting {
        std::unique_ptr<Job> job;
        Deadlines::iterator timer; ///< end() when it waits without end
        SteadyTime since;
    };

    struct FlowState {
        Queue queue;
        std::size_t running = 0;
    };
    using Flows = std::map<std::string, FlowState>;

    struct LaneState {
        Flows flows;                   ///< by owner; only those with waiting or running jobs
        std::string last_owner;        ///< of the flow that last got a session
        std::uint64_t last_served = 0; ///< value of `grants_` when it last got a session
        LaneStatistics statistics;     ///< waiting and running are kept here as well
    };

    /// Since the first failed connect and until the first success.
    struct Outage {
        bool active = false;
        bool probing = false; ///< one job is trying
        SteadyTime retry_at{};
        std::chrono::milliseconds backoff{0};
        std::string why;
    };

    /// The database rejects new connections while existing ones work.
    struct Limit {
        bool active = false;
        bool logged = false;
        SteadyTime retry_at{};
        std::string why;
    };

    void enqueue(std::unique_ptr<Job> job);
    void work(std::size_t thread);
    void monitor();
    void run_task(std::unique_lock<std::mutex>& lock);
    void run_one(std::unique_lock<std::mutex>& lock, Queue::iterator waiting);
    /// Connects if necessary. @return false if the job should wait for another session
    Result<bool> make_ready(Slot& slot);
    /// @return false if the job should wait for another session
    bool run_job(Job& job, Slot& slot);
    void probe_limit(std::unique_lock<std::mutex>& lock);
    void call(Job& job, Session& session);
    void finish(Job& job);
    void unlock_after_adding_work(std::unique_lock<std::mutex>& lock);
    void unlock_and_share_work(std::unique_lock<std::mutex>& lock);
    void finish_unrun(std::unique_lock<std::mutex>& lock, std::unique_ptr<Job> job, Error error);
    template <class Work>
    void outside(std::unique_lock<std::mutex>& lock, Work&& work);

    // All of these require mutex_.
    std::optional<Queue::iterator> entitled();
    static std::optional<Queue::iterator> next_in_turn(LaneState& lane, bool running_flows_too);
    std::unique_ptr<Job> take(Queue::iterator waiting);
    void insert(std::unique_ptr<Job> job, SteadyTime since, bool first = false);
    static void drop_if_idle(LaneState& lane, Flows::iterator flow);
    bool limited() const;
    bool limit_probe_due() const;
    std::size_t live() const;
    std::size_t usable() const;
    Slot& check_out(std::vector<Slot*>::iterator idle);
    void check_in(Slot& slot);
    void note_connect(Slot& slot, const Result<void>& connected);
    void warn_saturated(const Job& job);
    std::size_t in_use() const { return slots_.size() - idle_.size(); }
    bool has_work() { return !tasks_.empty() || entitled().has_value(); }

    const Options options_;
    const Clock& clock_;
    const std::size_t cores_; ///< threads that may run tasks before new work has to wait

    mutable std::mutex mutex_;
    IdleWorkers sleepers_;
    std::condition_variable monitor_;
    SteadyTime alarm_ = SteadyTime::max(); ///< when the monitor next checks the deadlines
    bool backlog_ = false;                 ///< work was left queued: the monitor watches it
    std::uint64_t dequeued_ = 0;           ///< tasks and jobs; the monitor's measure of progress
    std::condition_variable quiet_;        ///< no session is in use
    std::deque<std::function<void()>> tasks_;
    std::array<LaneState, kLanes> lanes_;
    std::array<LatencyHistogram, kLanes> waits_; ///< by Lane
    Deadlines deadlines_;
    std::vector<Slot> slots_; ///< fixed size
    std::vector<Slot*> idle_; ///< used from the back; those with a broken link stand in front
    std::uint64_t grants_ = 0;
    std::size_t busy_ = 0; ///< workers that are doing something outside the lock
    bool stopping_ = false;
    bool closed_ = false; ///< the workers have left
    Outage outage_;
    Limit limit_;
    SteadyTime saturation_logged_ = SteadyTime::min();
    std::uint64_t timeouts_ = 0, connects_ = 0, resets_ = 0, repeats_ = 0;

    std::mutex stop_mutex_; ///< stop_mutex_ -> mutex_
    std::vector<std::thread> threads_;
};

} // namespace queen::store
