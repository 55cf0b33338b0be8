#include "broker/jobs/find_jobs.hpp"

#include "base/json/json.hpp"
#include "broker/jobs/all_jobs.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/push/encryption.hpp"
#include "model/encrypted_error.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

/// The partitions stay locked until a removal commits. All are guesses.
constexpr ScanBounds kRemovalBounds{5'000, 100};
constexpr std::size_t kMaxStateChecks = 1'000;

struct SearchedQueue {
    Uuid id;
    bool has_individual_acks;
};
struct FoundJob {
    std::size_t index; ///< of the match
    std::string job;
};
struct RemovedJobs {
    std::int64_t removed = 0, started = 0;
};
/// See the type queen.removal.
struct RemovalCounts {
    std::int64_t waiting = 0, scheduled = 0, retrying = 0, suspended = 0, cancelled = 0;
    std::int64_t left_started = 0, left_scheduled = 0;
    std::vector<std::string> schedules{};
};

const store::Query<std::optional<SearchedQueue>(store::Tenant, store::Text queue)> kSearchedQueue{
    "searched_queue",
    "select id, ack_mode = 'individual' from queen.queues where tenant_id = $1 and name = $2",
    store::kRead};
const store::Query<std::vector<FoundJob>(Uuid queue, std::optional<std::string> state,
                                         std::int32_t source, std::vector<std::string> keys,
                                         std::vector<std::int64_t> positions, std::int32_t limit)>
    kJobsAtPlaces{"jobs_at_places", "select * from queen.jobs_at_places_v1($1, $2, $3, $4, $5, $6)",
                  store::kRead};
const store::Query<RemovedJobs(Uuid queue, std::vector<std::string> partitions,
                               std::vector<std::int64_t> offsets, bool dry_run)>
    kRemoveWaitingAmong{
        "remove_matching",
        "select * from queen.remove_waiting_among_v1($1, $2, $3, $4)" QUEEN_REPLICATED,
        {.limit = store::StatementClass::maintenance}};
const store::Query<RemovalCounts(Uuid queue, std::int32_t source, std::vector<std::string> keys,
                                 std::vector<std::int64_t> positions, bool dry_run)>
    kRemoveUnfinished{
        "remove_unfinished",
        "select * from queen.remove_unfinished_v1($1, $2, $3, $4, $5)" QUEEN_REPLICATED,
        {.limit = store::StatementClass::maintenance}};

Task<Result<SearchedQueue>> read_searched_queue(Engine& engine, std::string_view tenant,
                                                std::string_view name) {
    QUEEN_TRY(const auto queue, engine.database.run(kSearchedQueue(tenant, name).owned_by(tenant)));
    if (!queue) {
        co_return fail(Errc::not_found, "Queue not found");
    }
    co_return *queue;
}

void write_scan_progress(json::Writer& out, const ScannedPart& part) {
    const auto next = part.next.cursor();
    out.key("examined").integer(part.examined).key("unreadable").integer(part.unreadable);
    out.key("next").raw(next ? json::quoted(*next) : "null");
}

Task<Result<RemovalCounts>> remove_part(Engine& engine, Uuid queue, const ScannedPart& part,
                                        RemovalOptions options) {
    if (part.matches.empty()) {
        co_return RemovalCounts();
    }
    if (options.unfinished) {
        co_return co_await engine.database.run(
            kRemoveUnfinished(queue, part.next.source, part.keys, part.positions, options.dry_run));
    }
    if (part.next.source == ScanPlace::kTimers) {
        co_return RemovalCounts{.left_scheduled = std::ssize(part.matches)};
    }
    QUEEN_TRY(const auto jobs, engine.database.run(kRemoveWaitingAmong(
                                   queue, part.keys, part.positions, options.dry_run)));
    co_return RemovalCounts{.waiting = jobs.removed, .left_started = jobs.started};
}

std::string removal_report(const RemovalCounts& jobs, const ScannedPart& part) {
    std::string body;
    json::Writer out(body);
    const auto write_names = [&](std::string_view key, const auto& names) {
        out.key(key).begin_array();
        for (const std::string& name : names) {
            out.string(name);
        }
        out.end_array();
    };
    out.begin_object();
    out.key("removed").integer(jobs.waiting + jobs.scheduled + jobs.retrying + jobs.suspended);
    out.key("started").integer(jobs.left_started).key("scheduled").integer(jobs.left_scheduled);
    out.key("states").begin_object();
    out.key("waiting").integer(jobs.waiting).key("scheduled").integer(jobs.scheduled);
    out.key("retrying").integer(jobs.retrying).key("suspended").integer(jobs.suspended);
    out.end_object().key("cancelled").integer(jobs.cancelled);
    write_names("schedules", jobs.schedules);
    write_names("paths", part.paths);
    write_scan_progress(out, part);
    out.end_object();
    return body;
}

} // namespace

Task<Result<std::string>> find_jobs(Engine& engine, std::string_view tenant, std::string_view queue,
                                    const JobSearch& search, std::int32_t limit) {
    QUEEN_TRY(const auto searched, read_searched_queue(engine, tenant, queue));
    const std::size_t most = search.state ? kMaxStateChecks : static_cast<std::size_t>(limit);
    const ScanBounds bounds{most, most};
    QUEEN_TRY(auto part, scan_payloads(engine, tenant, searched.id, search, bounds));
    QUEEN_TRY(const auto found,
              engine.database.run(kJobsAtPlaces(searched.id, search.state, part.next.source,
                                                part.keys, part.positions, limit)
                                      .owned_by(tenant)));
    if (std::ssize(found) == limit) {
        part.next.key = part.keys.at(found.back().index);
        part.next.position = part.positions.at(found.back().index);
    }
    std::string body;
    json::Writer out(body);
    out.begin_object().key("jobs").begin_array();
    for (const FoundJob& each : found) {
        const ScannedPart::Match& match = part.matches.at(each.index);
        out.raw(with_message(with_readable_errors(each.job, engine.encryption.cipher()),
                             {match.task, match.payload, match.transaction_id}));
    }
    write_scan_progress(out.end_array(), part);
    out.end_object();
    co_return body;
}

Task<Result<std::string>> remove_matching_jobs(Engine& engine, std::string_view tenant,
                                               std::string_view queue, JobSearch search,
                                               RemovalOptions options) {
    QUEEN_TRY(const auto searched, read_searched_queue(engine, tenant, queue));
    if (!searched.has_individual_acks) {
        co_return fail(Errc::conflict, "removing waiting jobs needs ackMode \"individual\"");
    }
    search.state = options.unfinished ? "removable" : "unfinished";
    QUEEN_TRY(const auto part, scan_payloads(engine, tenant, searched.id, search, kRemovalBounds));
    QUEEN_TRY(const auto jobs, remove_part(engine, searched.id, part, options));
    if (jobs.waiting + jobs.retrying > 0 && !options.dry_run) {
        engine.announcer.forget(tenant, queue, {}); // sources rank partitions by their backlogs
    }
    co_return removal_report(jobs, part);
}

} // namespace queen::broker
