#include "broker/timers/owners.hpp"

#include "broker/timers/timers.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

struct DeclaredRow {
    std::string kind, queue, key;
};

const store::Query<std::vector<DeclaredRow>(store::Tenant, TimerDeclaration)> kDeclareTimers{
    "timers_declare",
    "select * from queen.declare_timers_v2($1, $2, $3, $4, $5, $6, $7, $8, $9)",
    {.repeat = store::Repeat::once}};
const store::Query<std::vector<ContestedSchedule>(store::Tenant, store::Text owner,
                                                  std::vector<TimerVersion>)>
    kContestedSchedules{"schedules_contested",
                        "select * from queen.contested_schedules_v1($1, $2, $3)",
                        {.repeat = store::Repeat::once}};

struct ChangedSchedule {
    std::string schedule;
    bool busy;
};

struct TimerWrite {
    std::string queue, key;
    std::optional<std::chrono::milliseconds> every_ms;
    std::optional<std::string> cron, timezone;
    QUEEN_SQL_ROW(timer_write, queue, key, every_ms, cron, timezone)
};

const store::Query<bool(store::Tenant, std::vector<TimerWrite>)> kChangesOwnedTimer{
    "timers_owned",
    "select queen.changes_owned_timer_v1($1, $2)",
    {.lane = store::Lane::push, .repeat = store::Repeat::once}};
const store::Query<std::optional<std::string>(store::Tenant, std::optional<std::string> queue,
                                              std::int32_t limit, std::int32_t offset,
                                              std::optional<std::string> text)>
    kListSchedules{"list_schedules", "select queen.list_schedules_v1($1, $2, $3, $4, $5)",
                   store::kRead};
const store::Query<std::optional<std::string>(store::Tenant, std::optional<std::string> queue,
                                              std::int32_t limit, std::optional<std::string> text,
                                              ScheduleCursor)>
    kSchedulesAfter{"schedules_after",
                    "select queen.schedules_after_v1($1, $2, $3, $4, $5, $6, $7)", store::kRead};
const store::Query<std::optional<ChangedSchedule>(store::Tenant, store::Text queue, store::Text key,
                                                  store::Text action)>
    kChangeSchedule{"change_schedule",
                    "select * from queen.change_schedule_v1($1, $2, $3, $4)" QUEEN_REPLICATED};

} // namespace

Task<Result<DeclaredTimers>> declare_timers(Engine& engine, std::string_view tenant,
                                            const TimerDeclaration& declaration,
                                            std::function<bool(std::string_view)> may_change) {
    DeclaredTimers declared;
    if (declaration.retention && !declaration.owner.empty() && !declaration.timers.empty()) {
        QUEEN_TRY(declared.contested, engine.database.run(kContestedSchedules(
                                          tenant, declaration.owner, declaration.timers)));
    }
    QUEEN_TRY(const auto rows, engine.database.run(kDeclareTimers(tenant, declaration)));
    std::vector<TimerOp> cancellations;
    for (const auto& [kind, queue, key] : rows) {
        if (kind == "foreign") {
            co_return fail(
                Errc::forbidden,
                "Insufficient permissions: this role cannot change the owner of a schedule");
        }
        if (kind == "missing") {
            declared.missing.push_back({queue, key});
        } else if (kind == "unowned") {
            declared.unowned.push_back({queue, key});
        } else if (kind == "waiting") {
            declared.waiting.push_back({queue, key});
        } else if (kind == "staleQueue" && may_change(queue)) {
            declared.stale_queues.push_back(queue);
        } else if (kind == "stale" && may_change(queue)) {
            declared.removed.push_back({queue, key});
            TimerOp& op = cancellations.emplace_back();
            op.kind = TimerOp::Kind::cancel;
            op.queue = queue;
            op.key = key;
        }
    }
    if (!cancellations.empty()) {
        QUEEN_CHECK(engine.timers.apply(tenant, "", cancellations));
    }
    co_return declared;
}

Task<Result<bool>> changes_owned_timer(Engine& engine, std::string_view tenant,
                                       std::span<const TimerOp> ops) {
    std::vector<TimerWrite> writes;
    for (const TimerOp& op : ops) {
        TimerWrite& write = writes.emplace_back();
        write.queue = op.queue;
        write.key = op.key;
        if (op.sets() && !op.delay && !op.at) { // a start moves the next occurrence
            write.every_ms = op.every;
            write.cron = op.cron ? std::optional(op.cron->expression) : std::nullopt;
            write.timezone = op.timezone;
        }
    }
    return engine.database.run(kChangesOwnedTimer(tenant, writes));
}

Task<Report> list_schedules(Engine& engine, std::string_view tenant,
                            const std::optional<std::string>& queue,
                            const std::optional<std::string>& text, std::int32_t limit,
                            std::int32_t offset) {
    return engine.database.run(kListSchedules(tenant, queue, limit, offset, text));
}

Task<Report> list_schedules(Engine& engine, std::string_view tenant,
                            const std::optional<std::string>& queue,
                            const std::optional<std::string>& text, std::int32_t limit,
                            const ScheduleCursor& after) {
    return engine.database.run(kSchedulesAfter(tenant, queue, limit, text, after));
}

Task<Result<std::string>> change_schedule(Engine& engine, std::string_view tenant,
                                          const TimerName& timer, std::string_view action) {
    QUEEN_TRY(auto changed,
              engine.database.run(kChangeSchedule(tenant, timer.queue, timer.key, action)));
    if (!changed) {
        co_return fail(Errc::not_found, "Schedule not found");
    }
    if (changed->busy) {
        co_return fail(Errc::conflict, "the schedule's previous job has not finished");
    }
    engine.timers.notify_driver_in({});
    co_return std::move(changed->schedule);
}

} // namespace queen::broker
