#include "broker/maintenance/scheduler.hpp"

#include "base/assert.hpp"
#include "base/await.hpp"
#include "broker/work_probe.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;
using namespace store;
using std::chrono::milliseconds;

/// A task is asked to end this long before its lease expires, so that its last statement can finish
/// (guess).
constexpr milliseconds kMargin = 5s;

struct Claim {
    std::int64_t fence; ///< increases with each claim, so a late release changes nothing
    milliseconds late;
};

const Query<void(Text task, milliseconds period)> kTaskRegister{
    "task_register", "select queen.task_register_v1($1, $2)"};
const Query<std::optional<Claim>(Text task, Text holder, milliseconds lease)> kTaskClaim{
    "task_claim", "select * from queen.task_claim_v1($1, $2, $3)"};
const Query<void(Text task, std::int64_t fence, bool complete)> kTaskRelease{
    "task_release", "select queen.task_release_v1($1, $2, $3)"};

/// Turns an exception into an error, so that the lease is still released.
Task<Result<void>> run_guarded(const TaskFunction& function, const TaskLease& lease) {
    try {
        QUEEN_CHECK(lease.check());
        co_return co_await function(lease);
    } catch (const std::exception& exception) {
        co_return fail(Errc::internal, exception.what());
    }
}

} // namespace

Result<void> TaskLease::check() const {
    if (stop_.stop_requested() || clock_.now() >= end_) {
        return fail(Errc::shutting_down, "the task was interrupted");
    }
    return {};
}

Task<Result<void>> run_batches(BatchStep step, const TaskLease& lease) {
    for (;;) {
        QUEEN_TRY(const bool more, step());
        if (!more) {
            co_return {};
        }
        QUEEN_CHECK(lease.check());
    }
}

milliseconds Scheduler::poll_interval(milliseconds period) {
    return std::clamp<milliseconds>(period / 10, 1s, 1min);
}

milliseconds Scheduler::lease_time(milliseconds period) {
    return std::clamp<milliseconds>(period * 2, 1min, 30min);
}

void Scheduler::add(std::string name, milliseconds period, TaskFunction function) {
    QUEEN_ASSERT(function && period > 0ms, "a task needs a function and a period");
    Entry& task = tasks_.emplace_back();
    task.name = std::move(name);
    task.period = period;
    task.function = std::move(function);
}

void Scheduler::add_batched(std::string name, milliseconds period, BatchStep step) {
    add(std::move(name), period, std::bind_front(run_batches, std::move(step)));
}

Task<> Scheduler::run(std::stop_token stop) {
    std::vector<Task<>> loops;
    for (Entry& task : tasks_) {
        loops.push_back(poll(task, stop));
    }
    co_await when_all(std::move(loops));
}

Task<> Scheduler::poll(Entry& task, std::stop_token stop) {
    while (!stop.stop_requested()) {
        // The next poll retries a failed statement.
        std::ignore = co_await run_if_due(task, stop);
        const SteadyTime earliest = clock_.now() + poll_interval(task.period);
        if (options_.probe != nullptr && task.registered) {
            co_await options_.probe->wait_for(task.name, stop);
        }
        co_await sleep_until(ticker_, workers_, earliest, stop);
    }
}

Task<Result<void>> Scheduler::run_if_due(Entry& task, std::stop_token stop) {
    if (!task.registered) {
        QUEEN_CHECK(database_.run(kTaskRegister(task.name, task.period)));
        task.registered = true;
    }
    // The lease is timed from before the claim, so it ends here sooner than in the database.
    const milliseconds length = lease_time(task.period);
    const TaskLease lease(clock_, clock_.now() + length - kMargin, stop);
    QUEEN_TRY(const auto claim, database_.run(kTaskClaim(task.name, options_.holder, length)));
    if (!claim) {
        co_return {};
    }
    {
        const std::lock_guard lock(mutex_);
        task.stats.held = true;
        task.stats.late = claim->late;
    }
    const SteadyTime started = clock_.now();
    const auto result = co_await run_guarded(task.function, lease);
    const bool interrupted = !result && result.error().code == Errc::shutting_down;
    {
        const std::lock_guard lock(mutex_);
        task.stats.held = false;
        task.duration.observe(clock_.now() - started);
        ++(result || interrupted ? task.stats.runs : task.stats.failures);
    }
    if (!interrupted && !stop.stop_requested()) {
        log_change(task, result);
    }
    co_return co_await database_.run(kTaskRelease(task.name, claim->fence, !interrupted));
}

void Scheduler::log_change(Entry& task, const Result<void>& result) const {
    const bool failing = !result;
    if (std::exchange(task.failing, failing) != failing && options_.warn) {
        options_.warn("maintenance task=" + task.name +
                      (failing ? " failed: " + result.error().message : " recovered"));
    }
}

std::vector<Scheduler::TaskStats> Scheduler::stats() const {
    const std::lock_guard lock(mutex_);
    std::vector<TaskStats> all;
    for (const Entry& task : tasks_) {
        TaskStats& stats = all.emplace_back(task.stats);
        stats.name = task.name;
        stats.duration = task.duration.snapshot();
    }
    return all;
}

} // namespace queen::broker
