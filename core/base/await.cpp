#include "base/await.hpp"

#include <mutex>

namespace queen {
namespace {

/// Resumes a task when the last reference is dropped.
struct Join {
    explicit Join(Resume<void> waiting) : resume(std::move(waiting)) {}
    ~Join() { exception ? resume.raise(exception) : resume(); }

    const Resume<void> resume;
    std::mutex mutex;
    std::exception_ptr exception;
};

Task<> run_joined(std::shared_ptr<Join> join, Task<> task) {
    try {
        co_await task;
    } catch (...) {
        const std::lock_guard lock(join->mutex);
        join->exception = join->exception ? join->exception : std::current_exception();
    }
}

/// Resumes a task on a worker when its timer fires or a stop is requested, whichever is first.
class Alarm {
public:
    Alarm(Ticker& ticker, Workers& workers, Resume<void> resume)
        : ticker_(ticker), workers_(workers), resume_(std::move(resume)) {}

    /// The timer owns the alarm, so a timer that is dropped abandons the task.
    static void set(const std::shared_ptr<Alarm>& alarm, SteadyTime when,
                    const std::stop_token& stop) {
        alarm->timer_ = alarm->ticker_.at(when, [alarm] { alarm->ring(); });
        alarm->on_stop_.emplace(stop, [weak = std::weak_ptr(alarm)] {
            if (const auto self = weak.lock(); self && !self->rung_) {
                self->ticker_.cancel(self->timer_);
                self->ring();
            }
        });
    }

private:
    void ring() {
        if (!rung_.exchange(true)) {
            workers_.post(std::move(resume_));
        }
    }

    Ticker& ticker_;
    Workers& workers_;
    Resume<void> resume_;
    Ticker::Id timer_ = 0;
    std::atomic<bool> rung_{false};
    std::optional<std::stop_callback<std::function<void()>>> on_stop_;
};

} // namespace

Task<> switch_to(Workers& workers) {
    return suspend([&workers](Resume<void> resume) { workers.post(std::move(resume)); });
}

Task<bool> sleep_until(Ticker& ticker, Workers& workers, SteadyTime when, std::stop_token stop) {
    if (!stop.stop_requested()) {
        co_await suspend([&ticker, &workers, when, stop](Resume<void> resume) {
            Alarm::set(std::make_shared<Alarm>(ticker, workers, std::move(resume)), when, stop);
        });
    }
    co_return !stop.stop_requested();
}

Task<> when_all(std::vector<Task<>> tasks) {
    co_await suspend([&tasks](Resume<void> resume) {
        const auto join = std::make_shared<Join>(std::move(resume));
        for (auto& task : tasks) {
            spawn(run_joined(join, std::move(task)));
        }
    });
}

} // namespace queen
