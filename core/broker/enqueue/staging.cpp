#include "broker/enqueue/staging.hpp"

#include "broker/push/append.hpp"
#include "broker/timers/timer_arguments.hpp"
#include "model/headers.hpp"
#include "store/database.hpp"

#include <map>

namespace queen::broker {
namespace {

using namespace store;

struct Skipped {
    Tenant tenant;
    Text queue, partition;
};

struct StagedMessageRow {
    std::int64_t id;
    StagingTarget target;
    std::optional<std::string> transaction_id, headers;
    std::string payload;
    bool encrypted, deduplicates, is_last;
    std::int32_t priority;
    std::optional<std::string> job_id;
    std::optional<WallTime> deliver_at;
    std::optional<std::string> task, debounce_key;
    std::optional<std::chrono::milliseconds> max_wait;
};

// An idle relay runs this all the time, and a function would double its cost. The order makes it
// use the index, because the empty table may be large. In the admin lane, one slow report would
// hold up every enqueued message.
const Query<StagingProbe()> kProbe{"staged_probe",
                                   R"sql(
select (select id from queen.log_staged order by id limit 1) is not null,
       pg_relation_size('queen.log_staged') > 0)sql",
                                   {.lane = Lane::push, .repeat = Repeat::once}};

const Query<std::vector<StagedMessageRow>(std::int32_t, std::int64_t, std::vector<Skipped>)>
    kReadStaged{"staged_read",
                R"sql(
select id, tenant_id::text, queue, partition, transaction_id, headers, payload, encrypted,
       deduplicates, is_last, priority, job_id, deliver_at, task, debounce_key, max_wait_ms
from queen.log_staged_read_v3($1, $2, $3, $4, $5))sql",
                {.lane = Lane::push, .repeat = Repeat::once}};

struct Relayed {
    bool taken; ///< by another broker
    std::vector<AppendRow> rows;
};
const Query<Relayed(std::span<const StagedRow>, std::vector<SegmentArgument>, bool wait)>
    kAppendStaged{"staged_append",
                  "select r is null, r from (select queen.log_staged_append_v3($1, $2, $3, "
                  "'100ms') r offset 0) a",
                  {.lane = Lane::push, .growth = Growth::data}};

const Query<std::vector<TimerRow>(Tenant, std::span<const DelayedRow>, std::vector<TimerArgument>)>
    kScheduleStaged{"staged_schedule",
                    "select s from queen.log_staged_schedule_v2($1, $2, $4, $3) s",
                    {.lane = Lane::push, .growth = Growth::data}};

const Query<StagingBacklog()> kBacklog{
    "staged_backlog", "select messages, age_ms from queen.log_staged_backlog_v1(100000)", kRead};

/// The relay takes turns with flushes and transactions under this name.
constexpr std::string_view kOwner = "relay";

StagedBatch group_by_partition(std::vector<StagedMessageRow> rows) {
    StagedBatch batch;
    std::map<StagingTarget, std::size_t> places;
    for (StagedMessageRow& row : rows) {
        const auto [place, added] = places.try_emplace(row.target, batch.partitions.size());
        if (added) {
            batch.partitions.push_back({std::move(row.target), row.encrypted, row.deduplicates});
        }
        StagedPartition& partition = batch.partitions[place->second];
        Content content{{}, std::move(row.headers).value_or("")};
        split_options(content);
        JobFields job = JobFields::of_members(content.options);
        job.priority = row.priority;
        job.id = std::move(row.job_id).value_or("");
        job.task = std::move(row.task).value_or("");
        (row.deliver_at ? partition.delayed : partition.messages)
            .push_back({row.id,
                        std::move(row.transaction_id).value_or(""),
                        std::move(content.headers),
                        std::move(row.payload),
                        std::move(job),
                        row.deliver_at,
                        {std::move(row.debounce_key).value_or(""), row.max_wait}});
        batch.truncated = row.is_last;
    }
    return batch;
}

} // namespace

Task<Result<StagingProbe>> probe_staging(Database& database) {
    return database.run(kProbe().owned_by(kOwner));
}

Task<Result<StagedBatch>> read_staged(Database& database, std::int32_t messages, std::int64_t bytes,
                                      std::span<const StagingTarget> skipped) {
    std::vector<Skipped> names;
    names.reserve(skipped.size());
    for (const StagingTarget& target : skipped) {
        names.push_back({target.tenant, target.queue, target.partition});
    }
    QUEEN_TRY(auto rows, database.run(kReadStaged(messages, bytes, names).owned_by(kOwner)));
    co_return group_by_partition(std::move(rows));
}

Task<Result<std::optional<std::vector<PushOutcome>>>>
append_staged(Database& database, std::span<const StagedRow> rows,
              std::span<const PushSegment> segments, AppendMode mode) {
    const bool wait = mode == AppendMode::waiting;
    QUEEN_TRY(
        auto appended,
        database.run(kAppendStaged(rows, segment_arguments(segments), wait).owned_by(kOwner)));
    if (appended.taken) {
        co_return std::nullopt;
    }
    QUEEN_TRY(auto outcomes, append_outcomes(std::move(appended.rows), segments.size()));
    co_return std::optional(std::move(outcomes));
}

Task<Result<std::vector<TimerVerdict>>> schedule_staged(Database& database, std::string_view tenant,
                                                        std::span<const DelayedRow> rows,
                                                        std::span<const TimerOp> timers) {
    QUEEN_TRY(
        auto results,
        database.run(kScheduleStaged(tenant, rows, timer_arguments(timers, {})).owned_by(kOwner)));
    co_return read_timer_verdicts(results, results.size());
}

Task<Result<StagingBacklog>> read_staging_backlog(Database& database) {
    return database.run(kBacklog());
}

} // namespace queen::broker
