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
    "select * from queen.declare_timers_v1($1, $2, $3, $4, $5)",
    {.repeat = store::Repeat::once}};

struct ChangedSchedule {
    std::string schedule;
    bool busy;
};

const store::Query<bool(store::Tenant, std::vector<TimerName>)> kHasOwnedTimer{
    "timers_owned",
    "select queen.has_owned_timer_v1($1, $2)",
    {.lane = store::Lane::push, .repeat = store::Repeat::once}};
const store::Query<std::optional<std::string>(store::Tenant, std::optional<std::string> queue,
                                              std::int32_t limit, std::int32_t offset)>
    kListSchedules{"list_schedules", "select queen.list_schedules_v1($1, $2, $3, $4)",
                   store::kRead};
const store::Query<std::optional<ChangedSchedule>(store::Tenant, store::Text queue, store::Text key,
                                                  store::Text action)>
    kChangeSchedule{"change_schedule",
                    "select * from queen.change_schedule_v1($1, $2, $3, $4)" QUEEN_REPLICATED};

} // namespace

Task<Result<DeclaredTimers>> declare_timers(Engine& engine, std::string_view tenant,
                                            const TimerDeclaration& declaration,
                                            std::function<bool(std::string_view)> may_change) {
    QUEEN_TRY(const auto rows, engine.database.run(kDeclareTimers(tenant, declaration)));
    DeclaredTimers declared;
    std::vector<TimerOp> cancellations;
    for (const auto& [kind, queue, key] : rows) {
        if (kind != "stale") {
            (kind == "missing" ? declared.missing : declared.unowned).push_back({queue, key});
        } else if (may_change(queue)) {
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

Task<Result<bool>> has_owned_timer(Engine& engine, std::string_view tenant,
                                   const std::vector<TimerName>& timers) {
    return engine.database.run(kHasOwnedTimer(tenant, timers));
}

Task<Report> list_schedules(Engine& engine, std::string_view tenant,
                            const std::optional<std::string>& queue, std::int32_t limit,
                            std::int32_t offset) {
    return engine.database.run(kListSchedules(tenant, queue, limit, offset));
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
