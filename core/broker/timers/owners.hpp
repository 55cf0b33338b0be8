// Schedules: the recurring timers that applications declare and operators control.
#pragma once
#include "base/sql_row.hpp"
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/shared_reads.hpp"

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace queen::broker {

struct TimerName {
    std::string queue, key;
    QUEEN_SQL_ROW(timer_name, queue, key)
};

struct TimerDeclaration {
    std::string owner;
    std::vector<TimerName> timers;
    /// The owner's other timers are cancelled if nobody has declared them for this long.
    std::optional<std::chrono::milliseconds> remove_after;
    std::vector<std::string> queues; ///< whose schedules without an owner are listed
};

struct DeclaredTimers {
    std::vector<TimerName> missing, removed, unowned;
};

/// @param may_change whether the caller may cancel the timers of a queue
Task<Result<DeclaredTimers>> declare_timers(Engine& engine, std::string_view tenant,
                                            const TimerDeclaration& declaration,
                                            std::function<bool(std::string_view)> may_change);

/// Whether any of these timers is a schedule that an application declares.
Task<Result<bool>> has_owned_timer(Engine& engine, std::string_view tenant,
                                   const std::vector<TimerName>& timers);

Task<Report> list_schedules(Engine& engine, std::string_view tenant,
                            const std::optional<std::string>& queue, std::int32_t limit,
                            std::int32_t offset);

/// @param action pause, resume or run
/// @return the schedule as JSON
/// @errors not_found; conflict: it cannot run, because its job is unfinished
Task<Result<std::string>> change_schedule(Engine& engine, std::string_view tenant,
                                          const TimerName& timer, std::string_view action);

} // namespace queen::broker
