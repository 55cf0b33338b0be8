#pragma once
#include "base/task.hpp"
#include "base/workers.hpp"

#include <deque>
#include <mutex>

namespace queen {

/// A mutex that a task may hold across a co_await. Waiting tasks get it in order of arrival, and
/// continue on a worker.
/// @thread any
class AsyncMutex {
    struct Unlock {
        void operator()(AsyncMutex* mutex) const noexcept { mutex->unlock(); }
    };

public:
    using Guard = std::unique_ptr<AsyncMutex, Unlock>;

    explicit AsyncMutex(Workers& workers) : workers_(workers) {}

    Task<Guard> lock();
    bool locked() const;

private:
    void unlock() noexcept;

    Workers& workers_;
    mutable std::mutex mutex_;
    bool locked_ = false;
    std::deque<Resume<void>> waiting_;
};

/// Merges the requests for a job into one run that has not started yet:
///
///     if (auto request = pending.request()) { spawn(job(std::move(request))); }
///
/// The job resets its Request just before it starts its work, so every request is followed by a
/// whole run. If the job cannot be started, dropping the Request lets the next caller try again.
/// @thread any
class PendingJob {
    struct Clear {
        void operator()(PendingJob* job) const noexcept { job->requested_.exchange(false); }
    };

public:
    using Request = std::unique_ptr<PendingJob, Clear>;

    /// @return null if a run is already pending
    Request request() noexcept { return Request(requested_.exchange(true) ? nullptr : this); }
    bool requested() const noexcept { return requested_; }

private:
    std::atomic<bool> requested_{false};
};

} // namespace queen
