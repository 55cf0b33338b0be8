#include "broker/jobs/backlog.hpp"

#include "base/await.hpp"
#include "broker/cluster/announce.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

/// The longest wait is ten of the relay's default intervals. The libraries allow a status a second.
constexpr std::chrono::milliseconds kStagedPause{20}, kLongestStagedWait{500};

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
const store::Query<bool(store::Tenant, store::Text queue, store::Text id)> kIsJobStaged{
    "job_staged",
    "select queen.is_job_staged_v1($1, $2, $3)",
    {.lane = store::Lane::pop, .repeat = store::Repeat::once}};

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

Task<Result<void>> await_staged_job(Engine& engine, JobName job) {
    const SteadyTime deadline = engine.clock.now() + kLongestStagedWait;
    for (bool waits = true; waits;) {
        QUEEN_TRY(
            const bool staged,
            engine.database.run(kIsJobStaged(job.tenant, job.queue, job.id).owned_by(job.tenant)));
        if (!staged) {
            co_return Result<void>();
        }
        const SteadyTime next = engine.clock.now() + kStagedPause;
        QUEEN_AWAIT(waits, sleep_until(engine.ticker, engine.workers, next, std::stop_token()));
        waits = waits && next < deadline;
    }
    co_return fail(Errc::not_found, "Job not found: it is still staged");
}

} // namespace queen::broker
