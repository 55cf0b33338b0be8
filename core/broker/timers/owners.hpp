// Schedules: the recurring timers that applications declare and operators control.
#pragma once
#include "base/sql_row.hpp"
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/shared_reads.hpp"
#include "broker/timers/timer_op.hpp"
#include "model/declarer.hpp"

#include <chrono>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace queen::broker {

struct TimerName {
    std::string queue, key;
};

struct TimerVersion {
    std::string queue, key;
    std::string version;            ///< the worker's digest of the schedule
    std::optional<Uuid> message_id; ///< of the operation with which the worker has just set it
    QUEEN_SQL_ROW(timer_version, queue, key, version, message_id)
};

struct TimerDeclaration {
    std::string owner;
    std::vector<TimerVersion> timers;
    /// The owner's other timers are cancelled if nobody has declared them for this long.
    std::optional<std::chrono::milliseconds> remove_after;
    std::vector<std::string> queues; ///< whose schedules without an owner are listed
    /// How long a silent worker stays live; nullopt if the timers have no versions.
    std::optional<std::chrono::milliseconds> retention;
    bool may_take = false; ///< whether the caller may declare the timers of another owner
    Declarer worker;
};

/// A schedule that another owner declares in another version.
struct ContestedSchedule {
    TimerName timer;
    std::string other_owner;
};

struct DeclaredTimers {
    std::vector<ContestedSchedule> contested;
    std::vector<TimerName> missing, removed, unowned, waiting;
    std::vector<std::string> stale_queues; ///< whose options the owner no longer declares
};

/// @param may_change whether the caller may cancel the timers of a queue
/// @errors forbidden: see TimerDeclaration::may_take
Task<Result<DeclaredTimers>> declare_timers(Engine& engine, std::string_view tenant,
                                            const TimerDeclaration& declaration,
                                            std::function<bool(std::string_view)> may_change);

/// Whether an operation would remove a schedule that an application declares, or change its times.
Task<Result<bool>> changes_owned_timer(Engine& engine, std::string_view tenant,
                                       std::span<const TimerOp> ops);

/// @param text a part of the key or the task
Task<Report> list_schedules(Engine& engine, std::string_view tenant,
                            const std::optional<std::string>& queue,
                            const std::optional<std::string>& text, std::int32_t limit,
                            std::int32_t offset);

/// Where a list of schedules continues.
struct ScheduleCursor {
    std::int64_t total = 0; ///< as the first page has counted it
    std::string queue, key;
};
Task<Report> list_schedules(Engine& engine, std::string_view tenant,
                            const std::optional<std::string>& queue,
                            const std::optional<std::string>& text, std::int32_t limit,
                            const ScheduleCursor& after);

/// @param action pause, resume or run
/// @return the schedule as JSON
/// @errors not_found; conflict: it cannot run, because its job is unfinished
Task<Result<std::string>> change_schedule(Engine& engine, std::string_view tenant,
                                          const TimerName& timer, std::string_view action);

} // namespace queen::broker
