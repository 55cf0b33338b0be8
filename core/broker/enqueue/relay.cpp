#include "broker/enqueue/relay.hpp"

#include "base/json/json.hpp"
#include "base/repeat.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/push/append.hpp"
#include "broker/push/dedup_cache.hpp"
#include "broker/timers/delayed_message.hpp"
#include "broker/timers/timers.hpp"
#include "broker/work_probe.hpp"
#include "metrics/activity.hpp"

#include <algorithm>
#include <numeric>
#include <ranges>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;
using Status = PushOutcome::Status;

// These times are guesses.
constexpr std::chrono::seconds kAfterFailure = 1s; ///< also for a partition that stays locked
constexpr std::chrono::seconds kAfterRejection = 10s;
/// A partition that was set aside is retried once the others have caught up, but at most this late.
constexpr std::chrono::seconds kMaxOverdue = 30s;
constexpr std::chrono::seconds kMeasureEvery = 5s, kWarnEvery = 60s;
/// An empty poll is slow if it has to pass rows that are set aside, or deleted rows that an old
/// snapshot keeps. Polls then start this many times their duration apart.
constexpr int kSlowPollSpacing = 4;
/// For this long after a message, there are several polls in an interval.
constexpr std::chrono::seconds kInUse = 10s;
constexpr int kPollsInUse = 8;

StagingTarget target_of(const PushSegment& segment) {
    return {segment.tenant, segment.queue, segment.partition};
}

PushItem item_of(const StagingTarget& target, const StagedMessage& message) {
    return {.queue = target.queue,
            .partition = target.partition,
            .transaction_id = message.transaction_id,
            .payload = message.payload,
            .headers = message.headers,
            .deduplicate = !message.transaction_id.empty(),
            .job = message.job,
            .debounce = message.debounce,
            .at = message.deliver_at,
            .first_sent = SystemClock::instance().now()}; // a purge deletes the staged rows
}

std::vector<PushItem> items_of(const StagingTarget& target,
                               std::span<const StagedMessage> messages) {
    return messages | std::views::transform(std::bind_front(item_of, std::cref(target))) |
           std::ranges::to<std::vector>();
}

/// Whether a duplicate stays in the table until the task of its original is known.
bool may_conflict(const StagedMessage& message) {
    return !message.job.task.empty();
}

StagedDuplicate duplicate_of(const StagedPartition& partition, const StagedMessage& message,
                             OriginalPlace place) {
    return {message.id, partition.target.tenant, item_of(partition.target, message),
            std::move(place), partition.encrypted};
}

} // namespace

Relay::Relay(Dependencies dependencies, Options options)
    : with_(std::move(dependencies)), options_(options), packer_(options.zstd_level, with_.cipher) {
}

Task<> Relay::run(WorkProbe& probe, std::stop_token stop) {
    const auto report = [this](const std::string& error) {
        report_failure("cannot relay enqueued messages: " + error);
    };
    return repeat_until_stopped(
        with_.ticker, with_.workers, with_.clock,
        {[this, &probe, stop] { return run_round(probe, stop); }, report, kAfterFailure}, stop);
}

/// @return when the next round starts
Task<SteadyTime> Relay::run_round(WorkProbe& probe, std::stop_token stop) {
    if (with_.clock.now() >= next_measurement_) {
        co_await measure_backlog();
    }
    const SteadyTime start = with_.clock.now();
    if (!with_.enabled()) {
        co_return start + options_.interval;
    }
    const auto progress = co_await poll();
    idle_ = progress && *progress <= Progress::idle;
    const SteadyTime end = with_.clock.now();
    if (!progress) {
        // The pool reports an outage itself.
        if (const Errc code = progress.error().code;
            code != Errc::unavailable && code != Errc::shutting_down) {
            report_failure("cannot relay enqueued messages: " + progress.error().message);
        }
        co_return end + kAfterFailure;
    }
    if (!idle_) {
        in_use_until_ = end + kInUse;
    }
    const Nanoseconds interval = options_.interval;
    const Nanoseconds shortest = end < in_use_until_ ? interval / kPollsInUse : interval;
    const Nanoseconds spacing = kSlowPollSpacing * (end - start);
    switch (*progress) {
    case Progress::unused: {
        co_await measure_backlog(); // the last one may be from before a compaction
        co_await probe.wait_for(WorkProbe::kStaging, stop);
        break;
    }
    case Progress::idle:
        co_return start + std::max(shortest, std::min<Nanoseconds>(spacing, kAfterFailure));
    case Progress::caught_up: // a longer round waits longer, which keeps the batches large
        co_return start + std::clamp(spacing, shortest, interval);
    case Progress::lost:
        co_return end + options_.interval;
    case Progress::more:
        break;
    }
    co_return end;
}

Task<Result<Relay::Progress>> Relay::poll() {
    if (idle_) {
        QUEEN_TRY(const StagingProbe probe, probe_staging(with_.database));
        if (!probe.any) {
            co_return probe.used ? Progress::idle : Progress::unused;
        }
    }
    QUEEN_TRY(const Progress progress, relay_once());
    // The table is read in order, so the queues behind a burst need a turn of their own. Finding
    // them reads the whole burst, which may take only a part of the time.
    if (const SteadyTime start = with_.clock.now();
        progress == Progress::more && start >= next_overtaking_) {
        QUEEN_CHECK(relay_once(last_queues_));
        const SteadyTime end = with_.clock.now();
        next_overtaking_ = end + kSlowPollSpacing * (end - start);
    }
    co_return progress;
}

Task<> Relay::measure_backlog() {
    next_measurement_ = with_.clock.now() + kMeasureEvery;
    const auto backlog = co_await read_staging_backlog(with_.database);
    if (backlog) {
        const std::lock_guard lock(mutex_);
        stats_.backlog = *backlog;
    }
}

Task<Result<Relay::Progress>> Relay::relay_once(std::vector<StagingTarget> skipped) {
    const bool overtaking = !skipped.empty();
    for (const auto& entry : set_aside_) {
        skipped.push_back(entry.first);
    }
    QUEEN_TRY(const StagedBatch staged,
              read_staged(with_.database, options_.batch_messages, options_.batch_bytes, skipped));
    // Retrying only after catching up keeps any number of failing partitions from starving others.
    const SteadyTime due = with_.clock.now() - (staged.truncated || overtaking ? kMaxOverdue : 0s);
    std::erase_if(set_aside_, [due](const auto& entry) { return entry.second <= due; });
    if (staged.partitions.empty()) {
        co_return Progress::idle;
    }

    std::vector<Packed> batch;
    last_queues_.clear();
    duplicates_.clear();
    for (const StagedPartition& partition : staged.partitions) {
        last_queues_.push_back({partition.target.tenant, partition.target.queue, {}});
        if (partition.encrypted && with_.cipher == nullptr) {
            set_aside({partition.target.tenant, partition.target.queue, {}}, kAfterRejection,
                      "the queue is encrypted and this broker has no encryption key");
            continue;
        }
        if (!partition.delayed.empty()) {
            co_await schedule(partition);
        }
        if (!partition.messages.empty()) {
            batch.push_back(pack(partition));
        }
    }
    std::vector<Packed> to_wait_for;
    QUEEN_TRY(Progress progress, append(batch, AppendMode::immediate, to_wait_for));
    if (progress != Progress::lost) {
        std::vector<Packed> left; // stays empty, because a waiting append skips nothing
        QUEEN_TRY(const Progress waited, append(to_wait_for, AppendMode::waiting, left));
        progress = std::max(progress, waited);
    }
    if (!duplicates_.empty()) {
        co_await reject_duplicates();
    }
    co_return std::max(progress, staged.truncated ? Progress::more : Progress::caught_up);
}

/// Turns the delayed messages of a partition into timers. They have no order.
Task<> Relay::schedule(const StagedPartition& partition) {
    std::vector<PushItem> items = items_of(partition.target, partition.delayed);
    const PushLayout layout = lay_out(items, ids_);
    std::vector<DelayedRow> rows;
    std::vector<TimerOp> timers;
    for (std::size_t i = 0; i < items.size(); ++i) {
        rows.push_back({partition.delayed[i].id, may_conflict(partition.delayed[i])});
        timers.push_back(timer_for(items[i], layout.slots[i].message_id));
    }
    const std::string& tenant = partition.target.tenant;
    const auto staged = co_await with_.timers.stage(tenant, timers);
    if (!staged) {
        set_aside(partition.target, kAfterFailure, staged.error().message);
        co_return;
    }
    const auto verdicts = co_await schedule_staged(with_.database, tenant, rows, timers);
    if (!verdicts) {
        set_aside(partition.target, kAfterFailure, verdicts.error().message);
        co_return;
    }
    with_.timers.notify_driver(*verdicts);
    // If another broker has taken a row, the verdicts do not match, and the next round repeats
    // this.
    for (std::size_t i = 0; i < rows.size() && verdicts->size() == rows.size(); ++i) {
        if (rows[i].keeps_duplicate && !(*verdicts)[i].set()) {
            duplicates_.push_back(
                duplicate_of(partition, partition.delayed[i], {.timer_key = timers[i].key}));
        }
    }
    const std::lock_guard lock(mutex_);
    stats_.relayed += verdicts->size();
}

Relay::Packed Relay::pack(const StagedPartition& partition) {
    const StagingTarget& target = partition.target;
    std::vector<PushItem> items = items_of(target, partition.messages);
    PushLayout layout = lay_out(items, ids_);
    std::vector<std::size_t>& framed = layout.groups.front().items;
    // Without a dedup window, messages that share an id are distinct, as in separate pushes.
    const bool keep_repeats = !partition.deduplicates && framed.size() < items.size();
    if (keep_repeats) {
        framed.resize(items.size());
        std::iota(framed.begin(), framed.end(), std::size_t{0});
    }
    Packed packed{&partition, packer_.pack(target.tenant, layout.groups.front(), items, layout,
                                           partition.encrypted)};
    packed.segment.repeats_ids = keep_repeats;
    if (with_.dedup != nullptr && !keep_repeats) {
        packed.segment.verified =
            with_.dedup->verify(partition_key(target.tenant, target.queue, target.partition),
                                packed.segment.hashes, packed.segment.generated_ids);
    }
    for (std::size_t i = 0; i < items.size(); ++i) {
        const std::size_t leader = keep_repeats ? i : layout.slots[i].leader;
        // A row of another task does not share the frame. The next round finds it a duplicate.
        if (items[i].job.task == items[leader].job.task) {
            const auto frame = std::ranges::lower_bound(framed, leader) - framed.begin();
            packed.rows.push_back({&partition.messages[i], static_cast<std::uint32_t>(frame)});
        }
    }
    return packed;
}

/// One statement, unless that has to be halved until a segment that the database rejects is alone.
Task<Result<Relay::Progress>> Relay::append(std::span<const Packed> batch, AppendMode mode,
                                            std::vector<Packed>& to_wait_for) {
    Progress progress = Progress::caught_up;
    std::vector<std::span<const Packed>> statements(batch.empty() ? 0 : 1, batch);
    while (!statements.empty()) {
        const std::span<const Packed> part = statements.back();
        statements.pop_back();
        std::vector<PushSegment> segments;
        std::vector<StagedRow> rows;
        for (const Packed& packed : part) {
            segments.push_back(packed.segment);
            for (const auto& [message, frame] : packed.rows) {
                rows.push_back({message->id, static_cast<std::int32_t>(segments.size()),
                                may_conflict(*message) ? -1 : static_cast<std::int32_t>(frame)});
            }
        }
        const auto outcomes = co_await append_staged(with_.database, rows, segments, mode);
        if (outcomes && !*outcomes) {
            co_return Progress::lost;
        }
        if (outcomes) {
            progress = std::max(progress, apply(part, **outcomes, to_wait_for));
            continue;
        }
        const Error& error = outcomes.error();
        const bool permanent = is_permanent(error);
        if (permanent && part.size() > 1) {
            statements.push_back(part.subspan(part.size() / 2));
            statements.push_back(part.first(part.size() / 2));
        } else if (permanent || error.sqlstate == kLockNotAvailable ||
                   error.code == Errc::timeout) {
            for (const PushSegment& segment : segments) {
                set_aside(target_of(segment), permanent ? kAfterRejection : kAfterFailure,
                          error.message);
            }
        } else {
            co_return fail(error);
        }
    }
    co_return progress;
}

/// Announces what was stored. The next round reads the rows that are left again.
Relay::Progress Relay::apply(std::span<const Packed> batch, std::span<const PushOutcome> outcomes,
                             std::vector<Packed>& to_wait_for) {
    Progress progress = Progress::caught_up;
    std::map<std::pair<std::string_view, std::string_view>, std::vector<Arrival>> by_queue;
    for (std::size_t i = 0; i < batch.size(); ++i) {
        const PushSegment& sent = batch[i].segment;
        const PushOutcome& outcome = outcomes[i];
        const auto learn = [&] {
            return sent.verified &&
                   with_.dedup->learn(partition_key(sent.tenant, sent.queue, sent.partition),
                                      sent.hashes, *sent.verified, outcome);
        };
        switch (outcome.status) {
        case Status::queued:
            learn();
            by_queue[{sent.tenant, sent.queue}].push_back(
                {sent.partition, outcome.partition_id, sent.count, sent.top_priority});
            with_.activity.push.duplicates.add(batch[i].rows.size() - sent.count);
            break;
        case Status::duplicate:
            learn();
            with_.activity.push.duplicates.add(outcome.repeats.size());
            note_duplicates(batch[i], outcome);
            progress = Progress::more;
            break;
        case Status::deferred:
            // Without new hashes for the cache, the database has to compare and index the rest.
            if (learn() && !(outcome.update.above.empty() && outcome.update.below.empty())) {
                progress = Progress::more;
            } else {
                to_wait_for.push_back(batch[i]);
            }
            break;
        case Status::locked:
            to_wait_for.push_back(batch[i]);
            break;
        case Status::wrong_form:
            progress = Progress::more;
            break;
        }
    }
    for (const auto& [queue, arrivals] : by_queue) {
        std::uint64_t messages = 0;
        for (const Arrival& arrival : arrivals) {
            messages += arrival.frames;
        }
        with_.activity.push.messages.add(messages);
        with_.activity.count(queue.first, queue.second, {.push_messages = messages});
        {
            const std::lock_guard lock(mutex_);
            stats_.relayed += messages;
        }
        with_.announcer.arrived(queue.first, queue.second, plugin::Origin::push, arrivals);
    }
    return progress;
}

void Relay::note_duplicates(const Packed& packed, const PushOutcome& outcome) {
    const auto places = original_places(packed.segment, outcome);
    for (const auto& [message, frame] : packed.rows) {
        const auto repeat =
            std::ranges::lower_bound(outcome.repeats, frame, {}, &PushOutcome::Repeat::frame);
        if (may_conflict(*message) && repeat != outcome.repeats.end() && repeat->frame == frame) {
            const auto& place = places[static_cast<std::size_t>(repeat - outcome.repeats.begin())];
            duplicates_.push_back(duplicate_of(*packed.partition, *message, place));
        }
    }
}

Task<> Relay::reject_duplicates() {
    const auto rejected = co_await broker::reject_duplicates(with_.database, with_.originals,
                                                             with_.cipher, duplicates_);
    if (!rejected) {
        for (const StagedDuplicate& one : duplicates_) {
            set_aside({std::string(one.tenant), one.item.queue, one.item.partition}, kAfterFailure,
                      rejected.error().message);
        }
    } else if (*rejected > 0) {
        with_.warn(std::to_string(*rejected) + " enqueued jobs have become dead letters, because "
                                               "their ids belong to jobs of other tasks");
    }
}

void Relay::set_aside(StagingTarget target, std::chrono::seconds time, std::string_view reason) {
    std::string line = "enqueued messages for queue " + json::quoted(target.queue);
    if (!target.partition.empty()) {
        line += ", partition " + json::quoted(target.partition) + ",";
    }
    report_failure(line.append(" stay in the staging table: ").append(reason));
    set_aside_.insert_or_assign(std::move(target), with_.clock.now() + time);
}

void Relay::report_failure(const std::string& line) {
    if (const SteadyTime now = with_.clock.now(); now >= next_warning_) {
        next_warning_ = now + kWarnEvery;
        with_.warn(line);
    }
    const std::lock_guard lock(mutex_);
    ++stats_.failures;
}

Relay::Stats Relay::stats() const {
    const std::lock_guard lock(mutex_);
    return stats_;
}

} // namespace queen::broker
