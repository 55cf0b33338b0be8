#include "broker/statistics/statistics.hpp"

#include "base/json/json.hpp"
#include "base/text/formatted.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;
using std::chrono::milliseconds;

/// After a refresh, the scheduled task rests this many times as long as the refresh took. The
/// statistics therefore use at most a fifth of one connection's time, however much data there is.
constexpr int kRestFactor = 4;

struct LastRefresh {
    std::optional<milliseconds> age; ///< since it started; NULL if there was none
    milliseconds took;
};
struct Step {
    std::int64_t queues, partitions, written;
    std::optional<Uuid> next; ///< NULL after the last queue
};
struct GroupLoss {
    std::string tenant, queue, group;
    std::int64_t messages;
};

const Query<LastRefresh()> kLastRefresh{"stats_state", "select * from queen.stats_state_v1()",
                                        kRead};
// A step covers several queues, and each may have a million partitions.
const Query<Step(std::optional<Uuid> after, std::int32_t queues, bool force)> kStep{
    "stats_refresh",
    "select * from queen.refresh_stats_step_v1($1, $2, $3)",
    {.limit = StatementClass::maintenance}};
const Query<void(milliseconds took)> kFinish{"stats_refreshed",
                                             "select queen.stats_refreshed_v1($1)"};
const Query<std::vector<GroupLoss>()> kCheckProgress{"stats_progress",
                                                     "select * from queen.check_progress_v2()",
                                                     {.limit = StatementClass::maintenance}};
const Query<void()> kCountTimers{"stats_timers",
                                 "select queen.refresh_timer_stats_v1()",
                                 {.limit = StatementClass::maintenance}};
const Query<std::optional<std::string>(Tenant)> kStatsQueues{
    "stats_queues", "select queen.list_queues_cached_v1($1)", kRead};
const Query<std::optional<std::string>(Tenant)> kStatsOverview{
    "stats_overview", "select queen.resources_overview_cached_v1($1)", kRead};

} // namespace

Task<Result<void>> Statistics::refresh_if_due(const TaskLease& lease) {
    QUEEN_TRY(const LastRefresh last, database_.run(kLastRefresh()));
    if (!last.age || *last.age - last.took >= kRestFactor * last.took) {
        QUEEN_CHECK(join(&lease));
    }
    co_return {};
}

Task<Result<Refreshed>> Statistics::join(const TaskLease* lease) {
    std::shared_ptr<Run> run;
    {
        const std::lock_guard lock(mutex_);
        run = next_.lock();
        if (!run) {
            next_ = run = std::make_shared<Run>();
        }
        run->requested = run->requested || lease == nullptr;
        run->lease = lease;
    }
    const auto turn = co_await turn_.lock();
    if (!run->result) { // the first caller of this run does the work
        {
            const std::lock_guard lock(mutex_);
            next_.reset();
        }
        run->result = co_await recount(*run);
    }
    co_return *run->result;
}

Task<Result<Refreshed>> Statistics::recount(const Run& run) {
    const SteadyTime started = clock_.now();
    Refreshed total;
    Step step{};
    do {
        if (!run.requested) {
            QUEEN_CHECK(run.lease->check());
        }
        QUEEN_TRY(step, database_.run(kStep(step.next, queues_per_step_, run.requested)));
        total.queues += step.queues;
        total.partitions += step.partitions;
        total.written += step.written;
    } while (step.next);
    total.took = std::chrono::ceil<milliseconds>(clock_.now() - started);
    QUEEN_CHECK(database_.run(kFinish(total.took)));
    QUEEN_TRY(const auto losses, database_.run(kCheckProgress()));
    for (const GroupLoss& loss : losses) {
        warn_(formatted("retention removed messages that a group had not finished queue={} "
                        "group={} messages={} tenant={}",
                        json::quoted(loss.queue), json::quoted(loss.group), loss.messages,
                        loss.tenant));
    }
    // This reads every timer. It comes last, so that its cost cannot delay the queue statistics.
    QUEEN_CHECK(database_.run(kCountTimers()));
    co_return total;
}

Task<Report> cached_queues(Engine& engine, std::string_view tenant) {
    return engine.database.run(kStatsQueues(tenant));
}

Task<Report> cached_overview(Engine& engine, std::string_view tenant) {
    return engine.database.run(kStatsOverview(tenant));
}

} // namespace queen::broker
