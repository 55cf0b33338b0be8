#include "broker/ack/cursor_acks.hpp"

#include <utility>

namespace queen::broker {

AckArgument ack_argument(std::size_t set, const LeasedCursor& cursor, const AckItem& item,
                         const TxnHash& hash) {
    return {static_cast<std::int32_t>(set),
            cursor.tenant,
            cursor.partition_id,
            cursor.group,
            cursor.lease,
            hash == TxnHash{} ? std::nullopt : std::optional<store::Bytea>(hash.view()),
            item.offset,
            item.interrupted     ? "interrupted"
            : item.undecryptable ? "undecryptable"
                                 : name_of(item.status),
            item.error,
            item.sql_delay(),
            item.result.empty() ? std::nullopt : std::optional<store::Bytea>(item.result),
            item.result_encrypted,
            item.redriven,
            item.retry_limit,
            store::unless_empty(item.task),
            store::unless_empty(item.error_type)};
}

std::optional<LocatedCompletion> CursorAcks::locate(AckRegistry* registry) const {
    if (registry == nullptr || cursor.lease.empty()) {
        return std::nullopt;
    }
    std::vector<Offset> offsets;
    for (const AckItem* item : items) {
        if (item->status != AckStatus::completed || !item->result.empty() || item->redriven ||
            !item->started) {
            return std::nullopt;
        }
        if (item->offset) {
            offsets.push_back(*item->offset);
        }
    }
    auto found = registry->take(cursor.key(), cursor.lease, hashes, offsets);
    if (!found) {
        return std::nullopt;
    }
    return LocatedCompletion{{cursor.tenant,
                              cursor.partition_id,
                              cursor.group,
                              cursor.lease,
                              {std::move(found->ranges)},
                              found->origin.individual,
                              duration(),
                              found->leased_for,
                              std::move(found->origin.queue),
                              std::move(found->origin.partition)},
                             found->origin.shared_queue,
                             found->late};
}

std::optional<Nanoseconds> CursorAcks::duration() const {
    constexpr std::chrono::milliseconds kLongest = std::chrono::days(7); // keeps the sum in range
    std::chrono::milliseconds sum{0};
    Nanoseconds least{0}; // zero tells the sources that no job has started
    for (const AckItem* item : items) {
        if (!item->started) {
            continue;
        }
        least = Nanoseconds{1};
        if (!item->duration) {
            return std::nullopt;
        }
        sum = std::min(sum + std::min(*item->duration, kLongest), kLongest);
    }
    return std::max<Nanoseconds>(sum, least);
}

void AckGrouper::add(const LeasedCursor& cursor, std::size_t position, const AckItem& item) {
    const auto [place, added] =
        index_.try_emplace({cursor.partition_id, cursor.group, cursor.lease}, sets_.size());
    CursorAcks& set = added ? sets_.emplace_back() : sets_[place->second];
    set.cursor = cursor;
    set.positions.push_back(position);
    set.items.push_back(&item);
    set.hashes.push_back(item.hash());
}

void announce_completion(Announcer& announcer, const Completion& completion,
                         const AckEffect& effect) {
    announcer.finished(completion.tenant.text, effect.queue, completion.consumer_group,
                       {.partition_id = completion.partition_id,
                        .finished = static_cast<std::uint64_t>(effect.completed),
                        .duration = completion.duration,
                        .leased_for = completion.leased_for});
}

void announce_effect(Announcer& announcer, AckRegistry* registry, const LeasedCursor& cursor,
                     const AckEffect& effect, const CursorAcks* acks) {
    std::int64_t ended = 0;
    for (std::size_t i = 0; i < effect.outcomes.size(); ++i) {
        const std::string& outcome = effect.outcomes[i];
        const bool extends = acks != nullptr && acks->items.at(i)->status == AckStatus::extend;
        ended += !extends && (outcome == "applied" || outcome == "filed" || outcome == "dropped")
                     ? 1
                     : 0;
    }
    ended = std::max<std::int64_t>({effect.completed, ended, effect.released ? 1 : 0});
    announcer.finished(
        cursor.tenant.text, effect.queue, cursor.group,
        {.partition_id = cursor.partition_id,
         .finished = static_cast<std::uint64_t>(ended),
         .duration =
             acks != nullptr && ended == std::ssize(acks->items) ? acks->duration() : std::nullopt,
         .leased_for = registry != nullptr ? registry->leased_for(cursor.key(), cursor.lease)
                                           : std::nullopt});
    announce_release(announcer, registry, cursor, effect);
}

void announce_release(Announcer& announcer, AckRegistry* registry, const LeasedCursor& cursor,
                      const AckEffect& effect) {
    if (effect.released && registry != nullptr) {
        registry->forget(cursor.key(), cursor.lease);
    }
    if (effect.freed) {
        announcer.freed(cursor.tenant.text, effect.queue, effect.partition, cursor.partition_id,
                        cursor.group, effect.covered);
    } else if (effect.released) {
        announcer.released(cursor.tenant.text, effect.queue, effect.partition, cursor.partition_id,
                           cursor.group, effect.covered);
    }
}

void AckTally::add(AckStatus status, bool accepted) {
    if (status == AckStatus::extend || status == AckStatus::postponed) {
        rejected_releases += status == AckStatus::postponed && !accepted ? 1U : 0U;
        return;
    }
    const auto counter = accepted ? counter_of(status) : metrics::AckResult::refused;
    if (counter != metrics::AckResult::completed) {
        ++messages.acks.at(static_cast<std::size_t>(counter));
    }
}

void AckTally::add_attempt(std::string_view group, const AckItem& item, bool dead_letter,
                           bool is_dropped) {
    if (item.status == AckStatus::postponed && !item.task.empty()) {
        if (item.error_type == "UnknownTask") {
            postponed_tasks.emplace(item.task, metrics::QueueEvent::Kind::unknown_task);
        } else if (item.error_type == "CodeError") {
            postponed_tasks.emplace(item.task, metrics::QueueEvent::Kind::code_error);
        }
    }
    const bool failed =
        item.status == AckStatus::failed || item.status == AckStatus::dlq || item.redriven;
    if (!failed && item.status != AckStatus::completed) {
        return;
    }
    completing_acks += item.status == AckStatus::completed ? 1 : 0;
    const auto count_in = [&](metrics::TaskBatch& batch,
                              std::string_view name) -> metrics::TaskFigures& {
        metrics::TaskFigures& sum = batch[{name, failed ? item.error_type : std::string_view()}];
        ++(failed ? sum.failed : sum.completed);
        sum.dead += dead_letter || item.redriven ? 1 : 0;
        sum.dropped += is_dropped && !item.redriven ? 1 : 0;
        return sum;
    };
    if (metrics::counts_for_group(group, item.task)) {
        metrics::TaskFigures& sum = count_in(groups, group);
        if (item.duration) {
            sum.add_to_duration_totals(*item.duration);
        }
    }
    if (item.task.empty()) {
        return;
    }
    metrics::TaskFigures& task = count_in(tasks, item.task);
    if (item.duration) {
        task.add_duration(*item.duration);
    }
    if (item.wait) {
        task.add_wait(*item.wait);
    }
}

void AckTally::add_effect(std::string_view group, const AckEffect& effect) {
    messages.acks[static_cast<std::size_t>(metrics::AckResult::completed)] +=
        static_cast<std::uint64_t>(effect.completed);
    // A cumulative ack also completes the messages before its own.
    const std::int64_t implied = effect.completed - std::exchange(completing_acks, 0);
    if (implied > 0 && (group != kQueueModeGroup || tasks.empty())) {
        groups[{group, std::string_view()}].completed += implied;
    }
}

void AckTally::record(metrics::Activity& activity, std::string_view tenant,
                      std::string_view queue) const {
    for (std::size_t i = 0; i < metrics::kAckResults; ++i) {
        const bool rejected = i == static_cast<std::size_t>(metrics::AckResult::refused);
        const std::uint64_t count = messages.acks.at(i) + (rejected ? rejected_releases : 0);
        (rejected ? activity.ack.refused : activity.ack.messages).add(count);
        activity.ack.by_result.at(i).add(count);
    }
    activity.ack.dead_letters.add(requests.dead_letters);
    activity.ack.dropped.add(dropped);
    if (!queue.empty()) {
        activity.count(tenant, queue, messages, requests);
        activity.tasks.add(tenant, queue, tasks);
        activity.groups.add(tenant, queue, groups);
    }
    for (const auto& [task, kind] : postponed_tasks) {
        activity.events.add({std::string(tenant), std::string(queue), kind, std::string(task)});
    }
    if (dropped > 0) {
        activity.events.add(
            {std::string(tenant), std::string(queue), metrics::QueueEvent::Kind::dropped});
    }
}

} // namespace queen::broker
