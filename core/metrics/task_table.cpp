#include "metrics/task_table.hpp"

#include <algorithm>
#include <utility>

namespace queen::metrics {
namespace {

template <class Map>
auto& entry_named(Map& map, std::string_view name) {
    const auto found = map.find(name);
    return found != map.end() ? found->second : map[std::string(name)];
}

} // namespace

void TaskFigures::add(const TaskFigures& other) {
    completed += other.completed;
    failed += other.failed;
    dead += other.dead;
    dropped += other.dropped;
    timed += other.timed;
    duration_ms += other.duration_ms;
    longest_ms = std::max(longest_ms, other.longest_ms);
    started += other.started;
    wait_ms += other.wait_ms;
    durations.add(other.durations);
    waits.add(other.waits);
}

void TaskFigures::add_duration(std::chrono::milliseconds duration) {
    add_to_duration_totals(duration);
    durations.observe(duration.count());
}

void TaskFigures::add_to_duration_totals(std::chrono::milliseconds duration) {
    ++timed;
    duration_ms += duration.count();
    longest_ms = std::max<std::int64_t>(longest_ms, duration.count());
}

void TaskFigures::add_wait(std::chrono::milliseconds wait) {
    ++started;
    wait_ms += wait.count();
    waits.observe(wait.count());
}

TaskTable::Task& TaskTable::task_in(Tasks& tasks, std::string_view name) {
    const bool fits =
        (tasks.size() < kMaxTasksOfQueue && size_ < kMaxTasks) || tasks.contains(name);
    size_ -= tasks.size();
    Task& task = entry_named(tasks, fits ? name : kOther);
    size_ += tasks.size();
    return task;
}

void TaskTable::add(std::string_view tenant, std::string_view queue, const TaskBatch& batch) {
    if (batch.empty()) {
        return;
    }
    const SteadyTime now = clock_.now();
    const std::lock_guard lock(mutex_);
    if (size_ >= 2 * kMaxTasks && !queues_.contains(queue)) {
        return; // each queue needs a line for kOther
    }
    Tasks& tasks = entry_named(entry_named(queues_, queue), tenant);
    for (const auto& [names, figures] : batch) {
        const auto& [name, error_type] = names;
        Task& task = task_in(tasks, name);
        const bool fits = error_type.empty() || task.fresh.size() < kMaxErrorTypes ||
                          task.fresh.contains(error_type);
        entry_named(task.fresh, fits ? error_type : kOther).add(figures);
        task.total.add(figures);
        task.used_at = now;
    }
}

std::vector<TaskTable::Line> TaskTable::take_new() {
    const SteadyTime unused_since = clock_.now() - kKeep;
    std::vector<Line> lines;
    const std::lock_guard lock(mutex_);
    for (auto& [queue, tenants] : queues_) {
        for (auto& [tenant, tasks] : tenants) {
            for (auto& [name, task] : tasks) {
                for (const auto& [error_type, figures] : std::exchange(task.fresh, {})) {
                    lines.push_back({tenant, queue, name, error_type, figures});
                }
            }
            size_ -= std::erase_if(
                tasks, [&](const auto& task) { return task.second.used_at < unused_since; });
        }
        std::erase_if(tenants, [](const auto& tenant) { return tenant.second.empty(); });
    }
    std::erase_if(queues_, [](const auto& queue) { return queue.second.empty(); });
    return lines;
}

std::map<std::pair<std::string, std::string>, TaskFigures> TaskTable::totals() const {
    std::map<std::pair<std::string, std::string>, TaskFigures> totals;
    const std::lock_guard lock(mutex_);
    for (const auto& [queue, tenants] : queues_) {
        for (const auto& tenant : tenants) {
            for (const auto& [name, task] : tenant.second) {
                totals[{queue, name}].add(task.total);
            }
        }
    }
    return totals;
}

} // namespace queen::metrics
