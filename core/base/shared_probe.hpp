#pragma once
#include "base/await.hpp"
#include "base/clock.hpp"

#include <chrono>
#include <mutex>

namespace queen {

/// Calls a function that may hang, on behalf of callers that must not. Concurrent callers share one
/// call. When it times out they fail, and so do new callers, at once, until the call returns.
///
/// Invariant: at most one call is in progress.
/// Locks: `mutex_` is a leaf.
/// @thread any
template <class T>
class SharedProbe {
public:
    using Probe = std::function<Task<Result<T>>(SteadyTime deadline)>;

    SharedProbe(Ticker& ticker, const Clock& clock, std::chrono::milliseconds timeout, Probe probe)
        : ticker_(ticker), clock_(clock), timeout_(timeout), probe_(std::move(probe)) {}

    /// After a timeout the task continues on the ticker's thread, because all workers may be busy.
    /// @errors timeout, or the probe's error
    Task<Result<T>> get() {
        return suspend<Result<T>>([this](const Resume<Result<T>>& resume) { join(resume); });
    }

private:
    enum class State { idle, probing, overdue };

    static Result<T> timed_out() { return fail(Errc::timeout, "no response in time"); }

    void join(const Resume<Result<T>>& resume) {
        std::unique_lock lock(mutex_);
        if (state_ == State::overdue) {
            lock.unlock();
            resume(timed_out());
            return;
        }
        waiting_.push_back(resume);
        if (state_ == State::idle) {
            Task<> call = run(++calls_);
            state_ = State::probing;
            lock.unlock();
            spawn(std::move(call));
        }
    }

    Task<> run(std::uint64_t call) {
        std::optional<Result<T>> result;
        try {
            const SteadyTime deadline = clock_.now() + timeout_;
            const Ticker::Id timer =
                ticker_.at(deadline, [this, call] { report(call, State::overdue, timed_out()); });
            result = co_await probe_(deadline);
            ticker_.cancel(timer);
        } catch (const std::exception& exception) {
            result.emplace(fail(Errc::internal, exception.what()));
        }
        report(call, State::idle, *result);
    }

    /// Does nothing if call number `call` has already returned.
    void report(std::uint64_t call, State next, const Result<T>& result) {
        std::unique_lock lock(mutex_);
        if (call != calls_ || state_ == State::idle) {
            return;
        }
        state_ = next;
        const auto waiting = std::exchange(waiting_, {});
        lock.unlock();
        for (const auto& resume : waiting) {
            resume(result);
        }
    }

    Ticker& ticker_;
    const Clock& clock_;
    const std::chrono::milliseconds timeout_;
    const Probe probe_;
    std::mutex mutex_;
    State state_ = State::idle;
    std::uint64_t calls_ = 0;
    std::vector<Resume<Result<T>>> waiting_;
};

} // namespace queen
