#include "base/burst_workers.hpp"

#include <exception>
#include <utility>
#include <vector>

namespace queen {

struct BurstWorkers::Run {
    /// Moves from `task` only if it returns true.
    bool try_add(std::function<void()>& task) {
        const std::lock_guard lock(mutex);
        if (started || tasks.size() == kTasksPerRun) {
            return false;
        }
        tasks.push_back(std::move(task));
        return true;
    }

    /// A task that throws does not stop the others.
    void execute() {
        {
            const std::lock_guard lock(mutex);
            started = true;
        }
        std::exception_ptr error;
        for (auto& task : tasks) {
            try {
                std::exchange(task, nullptr)();
            } catch (...) {
                error = std::current_exception();
            }
        }
        if (error) {
            std::rethrow_exception(error);
        }
    }

    std::mutex mutex;
    bool started = false;
    std::vector<std::function<void()>> tasks;
};

void BurstWorkers::post(std::function<void()> task) {
    std::shared_ptr<Run> latest; // released after the lock
    const std::lock_guard lock(mutex_);
    latest = latest_.lock();
    if (latest && latest->try_add(task)) {
        return;
    }
    const auto run = std::make_shared<Run>();
    run->tasks.push_back(std::move(task));
    ticker_.at(clock_.now(),
               [&workers = workers_, run] { workers.post([run] { run->execute(); }); });
    latest_ = run;
}

} // namespace queen
