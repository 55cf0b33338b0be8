#include "broker/jobs/find_jobs.hpp"

#include "base/json/json.hpp"
#include "broker/cluster/announce.hpp"
#include "broker/jobs/all_jobs.hpp"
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
        out.raw(with_message(each.job, {match.task, match.payload, match.transaction_id}));
    }
    write_scan_progress(out.end_array(), part);
    out.end_object();
    co_return body;
}

Task<Result<std::string>> remove_matching_jobs(Engine& engine, std::string_view tenant,
                                               std::string_view queue, JobSearch search,
                                               bool dry_run) {
    QUEEN_TRY(const auto searched, read_searched_queue(engine, tenant, queue));
    if (!searched.has_individual_acks) {
        co_return fail(Errc::conflict, "removing waiting jobs needs ackMode \"individual\"");
    }
    search.state = "unfinished";
    QUEEN_TRY(const auto part, scan_payloads(engine, tenant, searched.id, search, kRemovalBounds));
    const bool has_timers = part.next.source == ScanPlace::kTimers;
    RemovedJobs jobs;
    if (!has_timers && !part.matches.empty()) {
        QUEEN_TRY(jobs, engine.database.run(
                            kRemoveWaitingAmong(searched.id, part.keys, part.positions, dry_run)));
    }
    if (jobs.removed > 0 && !dry_run) {
        engine.announcer.forget(tenant, queue, {}); // sources rank partitions by their backlogs
    }
    std::string body;
    json::Writer out(body);
    out.begin_object().key("removed").integer(jobs.removed).key("started").integer(jobs.started);
    write_scan_progress(out.key("scheduled").integer(has_timers ? std::ssize(part.matches) : 0),
                        part);
    out.end_object();
    co_return body;
}

} // namespace queen::broker
