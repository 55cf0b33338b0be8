#include "store/pool/worker_threads.hpp"

#include <pthread.h>

#include <algorithm>
#include <utility>

namespace queen::store {
namespace {

constexpr std::chrono::hours kLongestSleep{1}; // keeps wait_for() far from overflow

/// Set while this thread runs a task or a continuation that has not added any work yet.
thread_local const WorkerThreads* on_duty_for = nullptr;

} // namespace

WorkerThreads::Duty::Duty(const WorkerThreads& threads)
    : before_(std::exchange(on_duty_for, &threads)) {}

WorkerThreads::Duty::~Duty() {
    on_duty_for = before_;
}

void WorkerThreads::start() {
    for (std::size_t i = 0; i < count_; ++i) {
        threads_.emplace_back([this, i] {
            ::pthread_setname_np(::pthread_self(), "queen-worker");
            work(i);
        });
    }
    threads_.emplace_back([this] {
        ::pthread_setname_np(::pthread_self(), "queen-monitor");
        monitor();
    });
}

void WorkerThreads::drain() {
    draining_ = true;
    sleepers_.wake_all();
}

void WorkerThreads::join() {
    for (std::thread& thread : threads_) {
        thread.join();
    }
    threads_.clear();
}

void WorkerThreads::work(std::size_t thread) {
    Lock lock(mutex_);
    for (bool ran_task = false;;) {
        if (source_.run_next(lock, ran_task)) {
            continue;
        }
        if (draining_ && busy_ == 0) {
            exited_ = true;
            sleepers_.wake_all();
            monitor_.notify_one();
            return;
        }
        out_of_work_.notify_all();
        sleepers_.wait(lock, thread);
    }
}

/// The usual task submits one statement and returns. Its own worker then runs that statement, which
/// saves two thread switches. So the first piece of work that a worker adds wakes no thread.
void WorkerThreads::unlock_after_adding_work(Lock& lock) {
    if (on_duty_for == this) {
        on_duty_for = nullptr;
        lock.unlock();
    } else if (draining_) {
        sleepers_.unlock_and_wake_one(lock);
    } else {
        unlock_and_share_work(lock);
    }
}

/// Every worker calls this when it starts something, so one waking thread is enough: it wakes the
/// next if work is left.
void WorkerThreads::unlock_and_share_work(Lock& lock) {
    if (!sleepers_.waking() && source_.has_work()) {
        if (busy_ - source_.blocked() < cores_) {
            sleepers_.unlock_and_wake_one(lock);
            return;
        }
        if (!std::exchange(backlog_, true)) {
            monitor_.notify_one();
        }
    }
    lock.unlock();
}

void WorkerThreads::check_at(SteadyTime when) {
    if (when < alarm_) {
        alarm_ = when;
        monitor_.notify_one();
    }
}

void WorkerThreads::monitor() {
    Lock lock(mutex_);
    while (!exited_) {
        bool needed = false;
        if (backlog_) {
            const std::uint64_t before = source_.progress();
            monitor_.wait_for(lock, stall_, [this] { return exited_; });
            backlog_ = source_.has_work();
            needed = backlog_ && source_.progress() == before;
        } else if (const SteadyTime now = clock_.now(); alarm_ > now) {
            monitor_.wait_for(lock, std::min<SteadyTime::duration>(alarm_ - now, kLongestSleep));
        }
        if (const SteadyTime now = clock_.now(); alarm_ <= now) {
            alarm_ = source_.next_check(now);
            needed = needed || source_.has_due_work(now);
        }
        if (needed) {
            sleepers_.unlock_and_wake_one(lock);
            lock.lock();
        }
    }
}

} // namespace queen::store
