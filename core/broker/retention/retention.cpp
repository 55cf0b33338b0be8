#include "broker/retention/retention.hpp"

#include "base/await.hpp"
#include "store/database.hpp"

namespace queen::broker {

/// A partition in a work list. The cutoffs come from the database's clock, and are NULL for rules
/// that are off.
struct Retention::Due {
    Uuid queue;
    WallTime oldest_at;
    Uuid partition;
    std::optional<WallTime> cutoff;
    std::optional<WallTime> completed_cutoff; ///< for messages that every group has consumed
    bool has_work;
};

/// The state that the concurrent steps of a page share. It requires `mutex_`.
struct Retention::Page {
    WorkList list;
    std::deque<std::vector<Due>> waiting{}; ///< the partitions of each step
    bool deleted = false;
    Result<void> status{};
};

struct Retention::Progress {
    bool deleted;
    std::vector<Due> unfinished; ///< the partitions that need another step

    /// After a step of one partition. It is repeated only while it deletes something.
    static Progress of(const Due& due, bool deleted, bool done) {
        return {deleted, deleted && !done ? std::vector{due} : std::vector<Due>{}};
    }
    static Progress of_shared(std::vector<Due> partitions, bool deleted,
                              const std::vector<Uuid>& finished) {
        std::erase_if(partitions, [&finished](const Due& due) {
            return std::ranges::contains(finished, due.partition);
        });
        return {deleted, std::move(partitions)};
    }
};

namespace {

using namespace store;
using Removed = Retention::Removed;
using Cutoff = std::optional<WallTime>;
using Limit = std::int32_t;

constexpr std::size_t kPageSize = 1000;
/// The partitions of a shared step. With 32, it holds their locks for a few milliseconds.
constexpr std::size_t kMaxSharing = 32;
constexpr WallTime kEndOfTime{std::chrono::sys_days(std::chrono::year(2200) / 1 / 1)};
constexpr std::size_t kMaxDueCap = 1'000'000;
constexpr std::chrono::minutes kCleanupInterval{1};
constexpr std::array<Text, 3> kListNames{"retention", "max_wait", "txns"}; ///< by WorkList

struct MessagesStep {
    Removed all;
    bool done;
    Removed consumed; ///< the part of `all` that was deleted because it was consumed
};
struct SharedMessagesStep {
    Removed consumed;
    std::vector<Uuid> finished;
};
struct EvictionStep {
    Removed all;
    bool done;
};
struct RowsStep {
    std::int64_t deleted;
    bool done;
};
struct SharedRowsStep {
    std::int64_t deleted;
    std::vector<Uuid> finished;
};
struct CleanupPosition {
    std::optional<WallTime> written_at;
    std::optional<Uuid> partition;
};
struct CleanupStep {
    std::int64_t deleted;
    bool done;
    CleanupPosition last;
};
struct KeyCleanupStep {
    std::int64_t deleted;
    bool done;
    std::optional<Uuid> queue, partition;
};
struct WatermarkStep {
    std::int64_t scanned, repaired;
    std::optional<Uuid> last;
    bool done;
};

const Query<std::vector<Retention::Due>(Text list, Retention::Position after, Limit)> kRetentionDue{
    "retention_due", "select * from queen.log_due_work_v1($1, $2, $3, $4, $5)", kRead};
const Query<SharedMessagesStep(std::vector<Uuid> partitions, Cutoff completed, Limit)>
    kDeleteConsumed{"retention_shared_step",
                    "select * from queen.log_shared_retention_step_v1($1, $2, $3)"};
const Query<MessagesStep(Uuid partition, Cutoff, Cutoff completed, Limit)> kDeleteMessages{
    "retention_step", "select deleted, messages, bytes, done, consumed_deleted, consumed_messages, "
                      "consumed_bytes from queen.log_retention_step_v1($1, $2, $3, $4)"};
const Query<EvictionStep(Uuid partition, Cutoff, Limit)> kEvict{
    "retention_max_wait_step",
    "select deleted, messages, bytes, done from queen.log_evict_max_wait_step_v1($1, $2, $3)"};
const Query<RowsStep(Uuid partition, Cutoff, Limit)> kDeleteHashes{
    "retention_purge_step", "select deleted, done from queen.log_txns_purge_step_v1($1, $2, $3)"};
const Query<SharedRowsStep(std::vector<Uuid> partitions, Cutoff, Limit)> kDeleteSharedHashes{
    "retention_shared_purge_step", "select * from queen.log_shared_txns_purge_step_v1($1, $2, $3)"};
const Query<CleanupStep(std::int64_t idle_seconds, Limit, CleanupPosition after)> kDeletePartitions{
    "retention_cleanup_step", "select * from queen.log_partition_cleanup_step_v1("
                              "queen._clock() - $1 * interval '1 s', $2, $3, $4)"};
const Query<KeyCleanupStep(Limit, std::optional<Uuid> queue, std::optional<Uuid> after)>
    kDeleteKeys{"retention_keys_step", "select * from queen.log_key_cleanup_step_v1($1, $2, $3)"};
const Query<RowsStep(std::int64_t age_seconds, Limit)> kDeleteHistory{
    "retention_history_step",
    "select * from queen.log_history_purge_step_v2(queen._clock() - $1 * interval '1 s', $2)"};
const Query<WatermarkStep(std::optional<Uuid> after, Limit)> kRepairWatermarks{
    "retention_walk_step", "select * from queen.log_watermark_walk_step_v1($1, $2)"};

template <class Enum>
constexpr std::size_t index_of(Enum value) {
    return static_cast<std::size_t>(value);
}

/// Adds `all`, less the part in `except`.
void add(Removed& total, const Removed& all, const Removed& except = {}) {
    total.segments += all.segments - except.segments;
    total.messages += all.messages - except.messages;
    total.bytes += all.bytes - except.bytes;
}

std::size_t due_cap(const Retention::Options& options) {
    const std::size_t automatic = 5 * static_cast<std::size_t>(options.batch) * options.parallel;
    return std::clamp<std::size_t>(options.due_cap > 0 ? options.due_cap : automatic, 1,
                                   kMaxDueCap);
}

/// The cutoff with which a partition can share a step, if it can. The rules of age may wait for
/// cursors, which a step must not do while it holds other partitions.
Cutoff shared_cutoff(Retention::WorkList list, const Retention::Due& due) {
    if (list == Retention::WorkList::hashes) {
        return due.cutoff;
    }
    return due.cutoff && due.oldest_at < *due.cutoff ? Cutoff{} : due.completed_cutoff;
}

/// Divides the entries that have work into steps of at most `limit` partitions.
std::deque<std::vector<Retention::Due>> plan_steps(Retention::WorkList list,
                                                   const std::vector<Retention::Due>& entries,
                                                   std::size_t limit) {
    std::deque<std::vector<Retention::Due>> steps;
    for (const Retention::Due& due : entries) {
        if (!due.has_work) {
            continue;
        }
        const Cutoff cutoff = shared_cutoff(list, due);
        const bool joins = cutoff && !steps.empty() && steps.back().size() < limit &&
                           cutoff == shared_cutoff(list, steps.back().front());
        (joins ? steps.back() : steps.emplace_back()).push_back(due);
    }
    return steps;
}

} // namespace

Task<Result<void>> Retention::run(const TaskLease& lease) {
    static constexpr std::array kOrder{WorkList::retention, WorkList::hashes, WorkList::max_wait};
    bool behind = false;
    for (const WorkList list : kOrder) {
        QUEEN_TRY(const bool more, work_through(list, lease));
        behind = behind || more;
    }
    if (const SteadyTime now = clock_.now(); now >= next_cleanup_) {
        next_cleanup_ = now + kCleanupInterval;
        QUEEN_CHECK(delete_unused_partitions(lease));
        QUEEN_CHECK(delete_history(lease));
    }
    if (behind) { // run again at once, or the cap and the interval would limit the deletion rate
        co_return fail(Errc::shutting_down, "more partitions are due");
    }
    co_return {};
}

/// @return whether it deleted something and stopped at the cap
Task<Result<bool>> Retention::work_through(WorkList list, const TaskLease& lease) {
    const std::size_t cap = due_cap(options_);
    Position after = resume_after_[index_of(list)];
    std::size_t read = 0;
    bool deleted = false;
    bool more = true;
    Uuid resumed;
    while (more && read < cap) {
        QUEEN_CHECK(lease.check());
        const std::size_t limit = std::min(kPageSize, cap - read);
        QUEEN_TRY(const auto entries, database_.run(kRetentionDue(kListNames[index_of(list)], after,
                                                                  static_cast<Limit>(limit))));
        QUEEN_TRY(const bool page_deleted, process_page(list, entries, lease));
        deleted = deleted || page_deleted;
        read += entries.size();
        more = entries.size() == limit;
        if (more) {
            after = {entries.back().queue, entries.back().oldest_at, entries.back().partition};
        }
        // A queue with very many partitions that wait for consumers gets two pages in each run: its
        // oldest partitions, and the next of the others.
        if (more && limit == kPageSize && !page_deleted && list == WorkList::retention &&
            entries.front().queue == entries.back().queue) {
            const Uuid queue = entries.back().queue;
            if (auto saved = waiting_queues_.extract(queue); saved && resumed != queue) {
                after = saved.mapped();
                resumed = queue;
            } else {
                waiting_queues_[queue] = std::exchange(after, {queue, kEndOfTime, queue});
            }
        }
    }
    resume_after_[index_of(list)] = more ? after : Position{};
    const std::lock_guard lock(mutex_);
    stats_.due[index_of(list)] = read;
    co_return more&& deleted;
}

/// @return whether it deleted something
Task<Result<bool>> Retention::process_page(WorkList list, const std::vector<Due>& entries,
                                           const TaskLease& lease) {
    // Each partition of a step may lose a segment, so there are no more of them than the batch.
    const auto sharing = std::min(kMaxSharing, static_cast<std::size_t>(options_.batch));
    Page page{list, plan_steps(list, entries, sharing)};
    {
        const std::lock_guard lock(mutex_);
        stats_.backed_off +=
            static_cast<std::size_t>(std::ranges::count(entries, false, &Due::has_work));
    }
    std::vector<Task<>> loops;
    while (loops.size() < std::min(options_.parallel, page.waiting.size())) {
        loops.push_back(process_entries(page, lease));
    }
    co_await when_all(std::move(loops));
    QUEEN_CHECK(page.status);
    if (!page.waiting.empty()) {
        QUEEN_CHECK(lease.check());
    }
    co_return page.deleted;
}

Task<> Retention::process_entries(Page& page, const TaskLease& lease) {
    for (;;) {
        std::vector<Due> partitions;
        {
            const std::lock_guard lock(mutex_);
            if (page.waiting.empty() || !page.status || !lease.check()) {
                co_return;
            }
            partitions = std::move(page.waiting.front());
            page.waiting.pop_front();
        }
        const SteadyTime started = clock_.now();
        auto next = partitions.size() > 1 ? shared_step(page.list, partitions)
                                          : step(page.list, partitions[0]);
        const auto progress = co_await next;
        step_duration_.observe(clock_.now() - started);

        const std::lock_guard lock(mutex_);
        ++(progress ? stats_.steps : stats_.failed_steps);
        if (!progress) {
            // A locked partition is left to the next run. Any other error ends this run.
            if (page.status && progress.error().code != Errc::transient) {
                page.status = fail(progress.error());
            }
            continue;
        }
        page.deleted = page.deleted || progress->deleted;
        for (const Due& due : progress->unfinished) {
            page.waiting.push_back({due});
        }
    }
}

Task<Result<Retention::Progress>> Retention::shared_step(WorkList list,
                                                         const std::vector<Due>& partitions) {
    const Limit rows = options_.batch;
    const Cutoff cutoff = shared_cutoff(list, partitions.front());
    std::vector<Uuid> ids;
    std::ranges::transform(partitions, std::back_inserter(ids), &Due::partition);
    if (list == WorkList::hashes) {
        QUEEN_TRY(const auto row, database_.run(kDeleteSharedHashes(ids, cutoff, rows)));
        const std::lock_guard lock(mutex_);
        stats_.hash_rows += row.deleted;
        co_return Progress::of_shared(partitions, row.deleted > 0, row.finished);
    }
    QUEEN_TRY(const auto row, database_.run(kDeleteConsumed(ids, cutoff, rows)));
    const std::lock_guard lock(mutex_);
    add(stats_.removed[index_of(Reason::completed)], row.consumed);
    co_return Progress::of_shared(partitions, row.consumed.segments > 0, row.finished);
}

Task<Result<Retention::Progress>> Retention::step(WorkList list, const Due& due) {
    const Limit rows = options_.batch;
    if (list == WorkList::hashes) {
        QUEEN_TRY(const auto row, database_.run(kDeleteHashes(due.partition, due.cutoff, rows)));
        const std::lock_guard lock(mutex_);
        stats_.hash_rows += row.deleted;
        co_return Progress::of(due, row.deleted > 0, row.done);
    }
    if (list == WorkList::max_wait) {
        QUEEN_TRY(const auto row, database_.run(kEvict(due.partition, due.cutoff, rows)));
        const std::lock_guard lock(mutex_);
        add(stats_.removed[index_of(Reason::max_wait)], row.all);
        co_return Progress::of(due, row.all.segments > 0, row.done);
    }
    QUEEN_TRY(const auto row, database_.run(kDeleteMessages(due.partition, due.cutoff,
                                                            due.completed_cutoff, rows)));
    const std::lock_guard lock(mutex_);
    add(stats_.removed[index_of(Reason::retention)], row.all, row.consumed);
    add(stats_.removed[index_of(Reason::completed)], row.consumed);
    co_return Progress::of(due, row.all.segments > 0 || row.all.bytes > 0, row.done);
}

/// Counts a step, and adds the rows that it deleted to `total`.
template <class Row>
Task<Result<Row>> Retention::counted(Task<Result<Row>> statement, std::int64_t Stats::* total) {
    auto row = co_await statement;
    const std::lock_guard lock(mutex_);
    ++(row ? stats_.steps : stats_.failed_steps);
    stats_.*total += row ? row->deleted : 0;
    co_return row;
}

Task<Result<void>> Retention::delete_unused_partitions(const TaskLease& lease) {
    for (CleanupStep row{0, !options_.cleanup, {}}; !row.done;) {
        QUEEN_CHECK(lease.check());
        auto next = kDeletePartitions(options_.idle.count(), options_.batch, row.last);
        QUEEN_TRY(row, counted(database_.run(std::move(next)), &Stats::partitions));
    }
    for (KeyCleanupStep row{0, !options_.cleanup, {}, {}}; !row.done;) {
        QUEEN_CHECK(lease.check());
        auto next = kDeleteKeys(options_.batch, row.queue, row.partition);
        QUEEN_TRY(row, counted(database_.run(std::move(next)), &Stats::partitions));
    }
    co_return {};
}

Task<Result<void>> Retention::delete_history(const TaskLease& lease) {
    for (RowsStep row{}; !row.done;) {
        QUEEN_CHECK(lease.check());
        auto next = kDeleteHistory(options_.history.count(), options_.batch);
        QUEEN_TRY(row, counted(database_.run(std::move(next)), &Stats::records));
    }
    co_return {};
}

Task<Result<void>> Retention::repair_watermarks(const TaskLease& lease) {
    for (WatermarkStep row{}; !row.done;) {
        QUEEN_CHECK(lease.check());
        QUEEN_TRY(row, database_.run(kRepairWatermarks(row.last, options_.batch)));
        const std::lock_guard lock(mutex_);
        stats_.repaired += static_cast<std::uint64_t>(row.repaired);
    }
    co_return {};
}

Retention::Stats Retention::stats() const {
    const std::lock_guard lock(mutex_);
    Stats stats = stats_;
    stats.step_duration = step_duration_.snapshot();
    return stats;
}

} // namespace queen::broker
