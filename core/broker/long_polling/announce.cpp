#include "broker/long_polling/announce.hpp"

#include "model/job_fields.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <array>

namespace queen::broker {
namespace {

constexpr auto kPrioritySubjects = std::to_array<std::string_view>({"", "1", "2", "3", "4", "5"});
static_assert(kPrioritySubjects.size() == kMaxPriority + 1);

} // namespace

void Announcer::arrived(std::string_view tenant, std::string_view queue, plugin::Origin origin,
                        std::span<const Arrival> arrivals) {
    const auto key = queue_key(tenant, queue);
    const plugin::Queue named{key, tenant, queue};
    std::vector<plugin::Mark> marks;
    std::vector<plugin::WaitingPriority> priorities;
    std::vector<std::string_view> partitions;
    for (const auto& arrival : arrivals) {
        marks.push_back({arrival.partition, arrival.partition_id, arrival.frames});
        partitions.push_back(arrival.partition);
        if (arrival.priority > 0) {
            priorities.push_back({arrival.partition, arrival.partition_id, arrival.priority});
        }
    }
    for (const auto& entry : sources_.all()) {
        entry.source->mark(named, {}, origin, marks);
        if (!priorities.empty()) {
            entry.source->prioritized(named, {}, priorities);
        }
    }
    // Transactions and timers continue other work, such as a workflow, whose waits would add up.
    if (!priorities.empty() || origin == plugin::Origin::transaction ||
        origin == plugin::Origin::timer) {
        gathering_.hurry(key);
    }
    if (origin == plugin::Origin::peer) { // it may stand for freed()
        full_queues_.note_room(key);
    }
    // Marks come first: whoever the wake resumes must find them.
    const auto urgency = origin == plugin::Origin::push || origin == plugin::Origin::timer
                             ? Parking::Urgency::coalesced
                             : Parking::Urgency::at_once;
    parking_.wake(key, {}, partitions, partitions.size(), urgency);
    parking_.wake(discovery_gate(tenant), {}, {}, partitions.size(), urgency);
    if (origin == plugin::Origin::peer || meshes_ == nullptr || !meshes_->listened()) {
        return;
    }
    std::vector<plugin::Hint> hints;
    hints.reserve(partitions.size());
    for (const auto& arrival : arrivals) {
        hints.push_back(
            {.kind = plugin::HintKind::stored,
             .tenant = tenant,
             .queue = queue,
             .partition = arrival.partition,
             .subject = kPrioritySubjects.at(static_cast<std::size_t>(arrival.priority))});
    }
    meshes_->publish(hints);
}

void Announcer::released(std::string_view tenant, std::string_view queue,
                         std::string_view partition, const Uuid& partition_id,
                         std::string_view group, bool covered) {
    const auto key = queue_key(tenant, queue);
    const plugin::Queue named{key, tenant, queue};
    const auto gathering = gathering_.find(key, group);
    const auto ordered = gathering ? gathering->ordered_source() : nullptr;
    const auto ready = [&] { return ordered ? ordered->peek({named, group}).partitions : 0; };
    const auto ready_before = ready();
    for (const auto& entry : sources_.all()) {
        entry.source->released(named, group, partition_id, covered);
    }
    if (ready() > ready_before) { // messages have waited for this lease
        gathering->hurry();
    }
    parking_.wake(key, group, {&partition, 1}, 1, Parking::Urgency::at_once);
    parking_.wake(discovery_gate(tenant), group, {}, 1, Parking::Urgency::at_once);
}

void Announcer::offer(std::string_view tenant, std::string_view queue, std::string_view partition,
                      const Uuid& partition_id, std::string_view group) {
    const auto key = queue_key(tenant, queue);
    const plugin::Queue named{key, tenant, queue};
    const plugin::Mark mark{partition, partition_id, 1};
    for (const auto& entry : sources_.all()) {
        entry.source->learn(named, partition, partition_id);
        if (entry.source->wants_backlog()) { // it keeps no partition without one
            entry.source->mark(named, group, plugin::Origin::transaction, {&mark, 1});
        }
    }
    released(tenant, queue, partition, partition_id, group, false);
}

void Announcer::freed(std::string_view tenant, std::string_view queue, std::string_view partition,
                      const Uuid& partition_id, std::string_view group, bool covered) {
    constexpr std::size_t kMaxUnannounced = 10'000; // the sources' own scans find the others
    full_queues_.note_room(queue_key(tenant, queue));
    if (covered) {
        released(tenant, queue, partition, partition_id, group, true);
    } else {
        offer(tenant, queue, partition, partition_id, group);
    }
    if (meshes_ != nullptr && meshes_->listened()) { // brokers of every release know this kind
        tell_peers({.kind = plugin::HintKind::stored,
                    .tenant = tenant,
                    .queue = queue,
                    .partition = partition});
    }
    const std::lock_guard lock(mutex_);
    if (unannounced_.size() < kMaxUnannounced) {
        unannounced_.insert({std::string(tenant), std::string(queue), std::string(partition)});
    }
}

Announcer::Unannounced Announcer::take_unannounced() {
    const std::lock_guard lock(mutex_);
    return std::exchange(unannounced_, {});
}

void Announcer::finished(std::string_view tenant, std::string_view queue, std::string_view group,
                         const plugin::Running& change) {
    for (const auto& entry : sources_.all()) {
        if (change.finished > 0 && entry.source->wants_backlog()) {
            const auto key = queue_key(tenant, queue);
            entry.source->report_running({{key, tenant, queue}, group}, {&change, 1});
        }
    }
}

void Announcer::completed(std::string_view tenant, std::string_view queue, std::string_view group,
                          double jobs, double seconds) {
    if (jobs > 0) {
        sources_.count_finished({{{}, tenant, queue}, group}, jobs, seconds);
    }
}

void Announcer::consumer_stopped(std::string_view tenant, std::string_view queue,
                                 std::string_view consumer) {
    const auto key = queue_key(tenant, queue);
    for (const auto& entry : sources_.all()) {
        entry.source->consumer_stopped({key, tenant, queue}, consumer);
    }
}

void Announcer::configured(std::string_view tenant, std::string_view queue,
                           const plugin::QueueConfig& config) {
    const auto key = queue_key(tenant, queue);
    for (const auto& entry : sources_.all()) {
        entry.source->configured({key, tenant, queue}, config);
    }
    full_queues_.note_room(key);
    // What was withheld may not be any more, and new labels may be what a discovery waits for.
    parking_.wake(key, {}, {}, 1, Parking::Urgency::at_once);
    parking_.wake(discovery_gate(tenant), {}, {}, 1, Parking::Urgency::at_once);
}

void Announcer::forget(std::string_view tenant, std::string_view queue, std::string_view group) {
    for (const auto& entry : sources_.all()) {
        entry.source->forget(tenant, queue, group);
    }
    const auto key = queue_key(tenant, queue);
    full_queues_.note_room(key);
    parking_.wake(key, group, {}, 1, Parking::Urgency::at_once);
    parking_.wake(discovery_gate(tenant), group, {}, 1, Parking::Urgency::at_once);
}

void Announcer::wake(std::string_view tenant, std::string_view queue, std::string_view group,
                     std::string_view partition) {
    const std::span partitions(&partition, partition.empty() ? 0 : 1);
    full_queues_.note_room(queue_key(tenant, queue));
    parking_.wake(queue_key(tenant, queue), group, partitions, 1, Parking::Urgency::at_once);
    parking_.wake(discovery_gate(tenant), group, {}, 1, Parking::Urgency::at_once);
}

void Announcer::tell_peers(const plugin::Hint& hint) {
    if (meshes_ != nullptr && meshes_->listened()) {
        meshes_->publish({&hint, 1});
    }
}

void Announcer::moved(std::string_view tenant, std::string_view queue, std::string_view group,
                      std::string_view partition, const Uuid& partition_id) {
    const auto key = queue_key(tenant, queue);
    const plugin::Queue named{key, tenant, queue};
    const plugin::Mark mark{partition, partition_id, 1};
    for (const auto& entry : sources_.all()) {
        entry.source->mark(named, group, plugin::Origin::transaction, {&mark, 1});
        // Whoever waits for the end of the lease that was there would wait in vain.
        entry.source->released(named, group, partition_id, false);
    }
    parking_.wake(key, group, {&partition, 1}, 1, Parking::Urgency::at_once);
    parking_.wake(discovery_gate(tenant), group, {}, 1, Parking::Urgency::at_once);
}

} // namespace queen::broker
