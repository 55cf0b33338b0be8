// What the tasks or the groups of each queue did, as the acks of their attempts say.
#pragma once
#include "metrics/time_histogram.hpp"
#include "model/names.hpp"

#include <queen/plugin/types.hpp>

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace queen::metrics {

struct TaskFigures {
    std::int64_t completed = 0;
    std::int64_t failed = 0; ///< attempts, including those that made a dead letter
    std::int64_t dead = 0;
    std::int64_t timed = 0, duration_ms = 0, longest_ms = 0; ///< attempts with a duration
    std::int64_t started = 0, wait_ms = 0;                   ///< first attempts with a wait
    TimeHistogram durations{}, waits{};
    std::int64_t dropped = 0; ///< jobs that were given up without a dead letter

    void add(const TaskFigures& other);
    void add_duration(std::chrono::milliseconds duration);
    /// The same without the histogram, which allocates.
    void add_to_duration_totals(std::chrono::milliseconds duration);
    void add_wait(std::chrono::milliseconds wait);
};

/// Whether an attempt counts in the statistics of its group. In queue mode, each task stands alone.
inline bool counts_for_group(std::string_view group, std::string_view task) {
    return task.empty() || group != kQueueModeGroup;
}

/// By task or group, and error type.
using TaskBatch = std::map<std::pair<std::string_view, std::string_view>, TaskFigures>;

/// Names come from clients, so those that do not fit are counted under kOther. A name that has not
/// been used for kKeep makes room.
/// Locks: `mutex_` is a leaf.
/// @thread any
class TaskTable {
public:
    static constexpr std::string_view kOther = "__other__";
    static constexpr std::size_t kMaxTasks = 2'000, kMaxTasksOfQueue = 200, kMaxErrorTypes = 20;
    static constexpr std::chrono::hours kKeep{1};

    struct Line {
        std::string tenant, queue, task, error_type;
        TaskFigures figures;
    };

    explicit TaskTable(const Clock& clock) : clock_(clock) {}

    void add(std::string_view tenant, std::string_view queue, const TaskBatch& batch);
    /// Returns what was added since the last call, and forgets unused names.
    std::vector<Line> take_new();
    /// By queue and task. Tenants whose queues share a name share a line.
    std::map<std::pair<std::string, std::string>, TaskFigures> totals() const;

private:
    template <class T>
    using ByName = std::map<std::string, T, std::less<>>;
    struct Task {
        TaskFigures total;
        ByName<TaskFigures> fresh; ///< by error type
        SteadyTime used_at;
    };
    using Tasks = ByName<Task>;

    Task& task_in(Tasks& tasks, std::string_view name);

    const Clock& clock_;
    mutable std::mutex mutex_;
    ByName<ByName<Tasks>> queues_; ///< by queue and tenant
    std::size_t size_ = 0;
};

} // namespace queen::metrics
