#pragma once
#include "base/async_mutex.hpp"
#include "base/result.hpp"
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/engine.hpp"
#include "metrics/queue_events.hpp"
#include "metrics/task_table.hpp"

#include <functional>
#include <map>

namespace queen::broker {

class Consumers;

/// Stores this broker's queue events and the counts of tasks and groups, from which the database
/// derives the conditions of queues, and logs the events that harm messages.
/// Locks: `turn_`, then `mutex_`, which is a leaf.
/// @thread any
class EventReporter {
public:
    static constexpr std::chrono::seconds kInterval{5};
    /// An event that keeps happening is reported this often.
    static constexpr std::chrono::seconds kRepeat{30};

    struct Dependencies {
        store::Database& database;
        metrics::QueueEvents& events;
        metrics::TaskTable& tasks;
        metrics::TaskTable& groups;
        const Consumers& consumers;
        Ticker& ticker;
        Workers& workers;
        const Clock& clock;
        std::function<void(const std::string&)> warn;
    };

    explicit EventReporter(Dependencies dependencies)
        : with_(std::move(dependencies)), turn_(with_.workers) {}

    void add(metrics::QueueEvent event) const { with_.events.add(std::move(event)); }
    metrics::TaskTable& tasks() const { return with_.tasks; }
    Task<> run(std::stop_token stop);
    /// Reports what has happened since the last call. It waits for that call, so that a read
    /// afterwards finds everything.
    Task<Result<void>> report();

private:
    std::vector<metrics::QueueEvent> take_due();
    Task<Result<void>> report_tasks();
    Task<Result<void>> report_groups();

    const Dependencies with_;
    AsyncMutex turn_;
    std::mutex mutex_;
    SteadyTime taken_at_ = SteadyTime::min();
    std::map<metrics::QueueEvent, SteadyTime> reported_;
};

/// Why a queue's messages are not being delivered, as a JSON document; nullopt for an unknown
/// queue. It includes the latest events of this broker.
Task<Result<std::optional<std::string>>> queue_conditions(Engine& engine, std::string_view tenant,
                                                          std::string_view queue);
/// Those of all of a tenant's queues that need action.
Task<Result<std::optional<std::string>>> tenant_conditions(Engine& engine, std::string_view tenant);

} // namespace queen::broker
