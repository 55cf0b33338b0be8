#include "broker/jobs/backlog.hpp"

#include "broker/long_polling/announce.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

struct RemovalPosition {
    std::optional<WallTime> until;
    std::optional<Uuid> partition;
    std::optional<std::int64_t> offset;
};

struct RemovalStep {
    std::optional<std::int64_t> removed;
    RemovalPosition next;
};

const store::Query<std::optional<std::string>(store::Tenant, store::Text queue)> kQueueJobCounts{
    "job_counts", "select queen.job_counts_v1($1, $2)", store::kRead};
const store::Query<std::optional<std::string>(store::Tenant, store::Text queue, store::Text group)>
    kGroupCounts{"group_counts", "select queen.group_counts_v1($1, $2, $3)", store::kRead};
const store::Query<std::optional<RemovalStep>(store::Tenant, store::Text queue, RemovalPosition)>
    kRemoveWaiting{
        "remove_waiting",
        "select * from queen.remove_waiting_step_v1($1, $2, $3, $4, $5)" QUEEN_REPLICATED,
        {.limit = store::StatementClass::maintenance}};

} // namespace

Task<Report> count_queue_jobs(Engine& engine, std::string_view tenant, std::string_view queue) {
    return engine.database.run(kQueueJobCounts(tenant, queue));
}

Task<Report> count_group_messages(Engine& engine, std::string_view tenant, std::string_view queue,
                                  std::string_view group) {
    return engine.database.run(kGroupCounts(tenant, queue, group));
}

Task<Result<std::int64_t>> remove_waiting_jobs(Engine& engine, std::string_view tenant,
                                               std::string_view queue) {
    std::int64_t removed = 0;
    RemovalPosition position;
    do {
        QUEEN_TRY(const auto step, engine.database.run(kRemoveWaiting(tenant, queue, position)));
        if (!step) {
            co_return fail(Errc::not_found, "Queue not found");
        }
        if (!step->removed) {
            co_return fail(Errc::conflict, "removing waiting jobs needs ackMode \"individual\"");
        }
        removed += *step->removed;
        position = step->next;
    } while (position.partition);
    engine.announcer.forget(tenant, queue, {}); // sources rank partitions by their backlogs
    co_return removed;
}

} // namespace queen::broker
