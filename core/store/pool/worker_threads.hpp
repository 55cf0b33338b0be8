// The executor's threads, and the rules for waking them.
//
// Waking a thread costs more than a short task. New work therefore wakes a thread only while fewer
// than one per core are computing; threads that wait for the database do not count. A monitor
// thread wakes one more when the queue stops moving, so a slow task cannot hold up the rest. It
// also wakes one when a deadline passes.
#pragma once
#include "base/clock.hpp"
#include "store/pool/idle_workers.hpp"

#include <chrono>
#include <thread>

namespace queen::store {

/// Locks: every function except start(), join() and those of Duty requires the owner's mutex.
class WorkerThreads {
public:
    using Lock = std::unique_lock<std::mutex>;

    /// The work that the threads do. Every function is called with the mutex held.
    class Source {
    public:
        /// Does one piece of work, inside unlocked(). @return false if there is none
        /// @param ran_task the thread's own state, which is kept between calls
        virtual bool run_next(Lock& lock, bool& ran_task) = 0;
        virtual bool has_work() = 0;
        /// Increases whenever work leaves a queue.
        virtual std::uint64_t progress() const = 0;
        /// The threads that are waiting for the database.
        virtual std::size_t blocked() const = 0;
        /// Whether there is work that the passing of time has made due.
        virtual bool has_due_work(SteadyTime now) const = 0;
        /// When to call has_due_work() next; max() for never.
        virtual SteadyTime next_check(SteadyTime now) const = 0;

    protected:
        ~Source() = default;
    };

    /// Marks the calling thread as running a task or a continuation.
    class Duty {
    public:
        explicit Duty(const WorkerThreads& threads);
        ~Duty();
        Duty(const Duty&) = delete;
        Duty& operator=(const Duty&) = delete;

    private:
        const WorkerThreads* const before_;
    };

    /// @param cores the threads that may compute before new work has to wait
    /// @param stall how long queued work may stand still before one more thread is woken
    WorkerThreads(Source& source, std::mutex& mutex, const Clock& clock, std::size_t threads,
                  std::size_t cores, std::chrono::milliseconds stall)
        : source_(source), mutex_(mutex), clock_(clock), count_(threads), cores_(cores),
          stall_(stall), sleepers_(threads) {}

    void start();
    /// Makes the threads exit as soon as none has anything left to do.
    void drain();
    void join();
    bool draining() const { return draining_; }
    bool exited() const { return exited_; }
    bool any_asleep() const { return !sleepers_.empty(); }

    void wait_until_idle(Lock& lock) {
        out_of_work_.wait(lock, [this] { return busy_ == 0 && !source_.has_work(); });
    }
    void unlock_after_adding_work(Lock& lock);
    void wake_all() { sleepers_.wake_all(); }
    /// Makes the monitor call Source::has_due_work() at `when`, or earlier.
    void check_at(SteadyTime when);

    /// Runs `work` without the lock, after waking another thread if more work is waiting.
    template <class Work>
    void unlocked(Lock& lock, Work&& work) {
        ++busy_;
        unlock_and_share_work(lock);
        std::forward<Work>(work)();
        lock.lock();
        --busy_;
    }

private:
    void work(std::size_t thread);
    void monitor();
    void unlock_and_share_work(Lock& lock);

    Source& source_;
    std::mutex& mutex_;
    const Clock& clock_;
    const std::size_t count_, cores_;
    const std::chrono::milliseconds stall_;
    IdleWorkers sleepers_;
    std::condition_variable monitor_, out_of_work_;
    SteadyTime alarm_ = SteadyTime::max(); ///< when the monitor next checks for due work
    bool backlog_ = false;                 ///< work was left queued, so the monitor watches it
    std::size_t busy_ = 0;                 ///< threads inside unlocked()
    bool draining_ = false, exited_ = false;
    std::vector<std::thread> threads_;
};

} // namespace queen::store
