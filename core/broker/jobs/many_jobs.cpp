#include "broker/jobs/many_jobs.hpp"

#include "base/json/json.hpp"
#include "broker/groups/cursor_changes.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/messages/errors.hpp"
#include "broker/push/encryption.hpp"
#include "broker/statistics/event_reporter.hpp"
#include "broker/timers/timers.hpp"
#include "model/names.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;
using OptionalText = std::optional<std::string>;

struct ChangedJobs {
    std::int64_t count;
    OptionalText next;
    std::vector<std::string> partitions; ///< in which queue mode may have messages again
    std::vector<Uuid> partition_ids;
    std::vector<Uuid> dead_letters; ///< to replay
};
struct ReleasedRetries {
    std::int64_t messages;
    std::vector<std::string> groups;
    OptionalText next;
};

template <class R, class... More>
using PageQuery =
    Query<R(Tenant, Text queue, JobSelection, OptionalText after, std::int32_t limit, More...)>;

const PageQuery<OptionalText, bool, OwnedJsonb> kListJobs{
    "list_jobs", "select queen.list_jobs_v2($1, $2, $3, $4, $5, $6, $7)", kRead};
const PageQuery<OptionalText, bool> kSearchRetrying{
    "search_retrying", "select queen.search_retrying_v2($1, $2, $3, $4, $5, $6)", kRead};
const PageQuery<std::optional<ChangedJobs>, Text, OwnedJsonb> kChangeJobs{
    "change_jobs",
    "select * from queen.change_jobs_v2($1, $2, $6, $3, $4, $5, $7)" QUEEN_REPLICATED};
const PageQuery<std::optional<ReleasedRetries>> kRunRetries{
    "run_retries", "select * from queen.run_retries_v3($1, $2, $3, $4, $5)" QUEEN_REPLICATED};
const Query<OptionalText(Tenant, Text queue, std::int32_t limit)> kListRetrying{
    "list_retrying", "select queen.list_retrying_v1($1, $2, $3)", kRead};
const Query<OptionalText(Tenant, OptionalText queue, std::int32_t minutes)> kReportTasks{
    "report_tasks", "select queen.report_tasks_v1($1, $2, $3)", kRead};
const Query<OptionalText(Tenant, Text queue)> kReportFailures{
    "report_failures", "select queen.report_failures_v1($1, $2)", kRead};

template <class R, class... More, class... Given>
Task<Result<R>> run_page(Engine& engine, const PageQuery<R, More...>& query, const JobPage& page,
                         const Given&... more) {
    return engine.database.run(
        query(page.tenant, page.queue, page.selection, page.after, page.limit, more...)
            .owned_by(page.tenant));
}

Task<Result<JobPage>> searching_errors(Engine& engine, JobPage page) {
    QUEEN_TRY(page.selection,
              with_encrypted_matches(engine.database, engine.encryption.cipher(), page.tenant,
                                     std::string(page.queue), page.selection));
    co_return std::move(page);
}

/// The filters that JobSelection lacks.
OwnedJsonb more_filters(const JobPage& page) {
    const auto value = [](const OptionalText& text) { return text ? json::quoted(*text) : "null"; };
    return {R"({"parentQueue":)" + value(page.parent_queue) + R"(,"parentId":)" +
            value(page.parent_id) + R"(,"waitsFor":)" + value(page.waits_for) +
            R"(,"minDurationMs":)" + value(page.min_duration_ms) + '}'};
}

Task<Result<BulkResult>> change_some_jobs(Engine& engine, const JobPage& page,
                                          std::string_view action) {
    QUEEN_TRY(auto changed, run_page(engine, kChangeJobs, page, action, more_filters(page)));
    if (!changed) {
        co_return fail(Errc::not_found, "Queue not found");
    }
    for (std::size_t i = 0; i < changed->partitions.size(); ++i) {
        engine.announcer.freed(page.tenant, page.queue, changed->partitions[i],
                               changed->partition_ids.at(i), kQueueModeGroup, false);
    }
    if (action == "retry" && changed->count > 0) {
        engine.timers.notify_driver_in({});
    }
    BulkResult result =
        co_await engine.replayer.replay_all(page.tenant, changed->dead_letters, kFailedGroup, true);
    result.changed += changed->count;
    result.next = result.error ? page.after : changed->next;
    co_return result;
}

} // namespace

Task<Report> list_jobs(Engine& engine, const JobPage& page, bool count) {
    QUEEN_TRY(const JobPage searched, searching_errors(engine, page));
    co_return co_await decrypting_errors(
        engine, run_page(engine, kListJobs, searched, count, more_filters(page)));
}

Task<Report> search_retrying(Engine& engine, const JobPage& page, bool count) {
    QUEEN_TRY(const JobPage searched, searching_errors(engine, page));
    co_return co_await decrypting_errors(engine,
                                         run_page(engine, kSearchRetrying, searched, count));
}

Task<Report> list_retrying(Engine& engine, const JobPage& page) {
    return decrypting_errors(
        engine, engine.database.run(kListRetrying(page.tenant, page.queue, page.limit)));
}

Task<Result<BulkResult>> change_jobs(Engine& engine, const JobPage& page, std::string_view action) {
    constexpr std::int32_t kPerTransaction = 100; // keeps a cursor locked for some milliseconds
    QUEEN_TRY(JobPage part, searching_errors(engine, page));
    BulkResult total;
    for (std::int32_t left = page.limit; left > 0; left -= part.limit) {
        part.limit = std::min(left, kPerTransaction);
        auto result = co_await change_some_jobs(engine, part, action);
        if (!result && left == page.limit) {
            co_return result;
        }
        if (!result) {
            total.error = result.error();
            break;
        }
        total.changed += result->changed;
        total.skipped.insert(total.skipped.end(), result->skipped.begin(), result->skipped.end());
        total.error = result->error;
        total.next = part.after = result->next;
        if (total.error || !total.next) {
            break;
        }
    }
    co_return total;
}

Task<Result<BulkResult>> run_retries(Engine& engine, const JobPage& page) {
    QUEEN_TRY(const JobPage searched, searching_errors(engine, page));
    QUEEN_TRY(auto released, run_page(engine, kRunRetries, searched));
    if (!released) {
        co_return fail(Errc::not_found, "Queue not found");
    }
    for (const std::string& group : released->groups) {
        announce_cursor_change(engine.pop, engine.announcer,
                               {std::string(page.tenant), std::string(page.queue), group});
    }
    co_return BulkResult{.changed = released->messages, .next = std::move(released->next)};
}

Task<Report> report_tasks(Engine& engine, std::string_view tenant, OptionalText queue,
                          std::int32_t minutes) {
    // Without it, the report only lacks the last few seconds.
    std::ignore = co_await engine.events.report();
    co_return co_await engine.database.run(kReportTasks(tenant, queue, minutes));
}

Task<Report> report_failures(Engine& engine, std::string_view tenant, std::string_view queue) {
    return decrypting_errors(engine, engine.database.run(kReportFailures(tenant, queue)));
}

} // namespace queen::broker
