#include "broker/push/flush_queue.hpp"

#include <memory_resource>
#include <numeric>
#include <unordered_set>

namespace queen::broker {
namespace {

using Part = FlushQueue::Part;

/// Requests for one partition are merged up to this size, so that a flush has room for others.
constexpr std::size_t kMergedBytes = 512u << 10;
/// Memory of a pending message besides its payload and id.
constexpr std::size_t kMessageOverhead =
    sizeof(PushItem) + sizeof(PushItemResult) + sizeof(PushLayout::Slot);

std::size_t bytes_of(const SegmentPacker::Part& messages) {
    std::size_t bytes = 0;
    for (const auto i : messages.group.items) {
        bytes += messages.items[i].payload.size() + messages.items[i].headers.size() +
                 messages.items[i].transaction_id.size() + kMessageOverhead;
    }
    return bytes;
}

std::size_t bytes_of(const std::list<Part>& parts) {
    return std::accumulate(parts.begin(), parts.end(), std::size_t{0},
                           [](std::size_t sum, const Part& part) { return sum + part.bytes; });
}

/// The end of the leading parts that can form one segment. A part that repeats a transaction id
/// starts the next segment, so that the database decides whether it is a duplicate.
std::list<Part>::iterator segment_end(std::list<Part>& parts) {
    if (parts.size() == 1) {
        return parts.end();
    }
    std::pmr::monotonic_buffer_resource arena;
    std::pmr::unordered_set<TxnHash> seen(&arena);
    std::size_t bytes = 0;
    for (auto part = parts.begin(); part != parts.end(); ++part) {
        bytes += part->bytes;
        if (bytes > kMergedBytes) {
            return part == parts.begin() ? std::next(part) : part;
        }
        const auto messages = part->messages();
        for (const auto i : messages.group.items) {
            if (!seen.insert(messages.layout.slots[i].hash).second) {
                return part;
            }
        }
    }
    return parts.end();
}

} // namespace

// A flush compresses its segments while it holds the permit, so two can always share the work.
FlushQueue::FlushQueue(const Clock& clock, Limits limits)
    : limits_(limits), permits_(clock, limits.max_flushes, Permits::Overlap::always) {}

bool FlushQueue::add(PushJob& job, const Resume<void>& resume) {
    std::list<Part> parts;
    std::vector<std::string> keys;
    keys.reserve(job.groups());
    for (std::size_t group = 0; group < job.groups(); ++group) {
        const auto messages = job.messages(group);
        parts.push_back({&job, resume, group, bytes_of(messages)});
        keys.push_back(partition_key(job.tenant(), messages.group.queue, messages.group.partition));
    }
    const std::lock_guard lock(mutex_);
    // A tenant may use as much as it leaves free, so one that is stuck cannot take all the memory.
    const auto known = tenants_.find(job.tenant());
    const auto own_bytes = known == tenants_.end() ? 0 : known->second.pending_bytes;
    if (std::midpoint(own_bytes, pending_bytes_) >= limits_.max_pending_bytes) {
        return false;
    }
    auto& [id, tenant] = *tenants_.try_emplace(job.tenant()).first;
    tenant.id = &id;
    waiting_parts_ += parts.size();
    for (auto& key : keys) {
        const auto [entry, idle] = partitions_.try_emplace(std::move(key));
        auto& partition = entry->second;
        if (idle) {
            partition.key = &entry->first;
            partition.tenant = &tenant;
            ++tenant.partitions;
            enqueue(partition);
        }
        parts.front().tenant = &tenant;
        tenant.pending_bytes += parts.front().bytes;
        pending_bytes_ += parts.front().bytes;
        partition.waiting.splice(partition.waiting.end(), parts, parts.begin());
    }
    return true;
}

void FlushQueue::enqueue(Partition& partition) {
    auto& tenant = *partition.tenant;
    if (partition.segment.mode == AppendMode::waiting) {
        if (tenant.contended.empty() && !tenant.waiting_flush_running) {
            contended_.push_back(&tenant);
        }
        tenant.contended.push_back(&partition);
        return;
    }
    if (tenant.ready.empty()) {
        ready_.push_back(&tenant);
    }
    tenant.ready.push_back(&partition);
    ++ready_partitions_;
}

std::size_t FlushQueue::move_first(std::list<Partition*>& line, Flush& flush) {
    auto& partition = *flush.partitions.emplace_back(line.front());
    line.pop_front();
    auto& parts = partition.segment.parts;
    if (parts.empty()) {
        parts.splice(parts.end(), partition.waiting, partition.waiting.begin(),
                     segment_end(partition.waiting));
        waiting_parts_ -= parts.size();
    }
    return bytes_of(parts);
}

std::optional<FlushQueue::Flush> FlushQueue::take() {
    const std::lock_guard lock(mutex_);
    Flush flush;
    std::size_t bytes = 0;
    const auto has_room = [&] {
        return flush.partitions.size() < limits_.flush_segments && bytes < limits_.flush_bytes;
    };
    if (!contended_.empty() &&
        waiting_flushes_ < std::max(limits_.max_flushes, Permits::kMinLimit)) {
        auto& tenant = *contended_.front();
        contended_.pop_front();
        tenant.waiting_flush_running = true;
        ++waiting_flushes_;
        flush.mode = AppendMode::waiting;
        while (!tenant.contended.empty() && has_room()) {
            bytes += move_first(tenant.contended, flush);
        }
        return flush;
    }
    if (ready_.empty() || !(flush.permit = permits_.try_acquire(ready_partitions_))) {
        return std::nullopt;
    }
    while (!ready_.empty() && has_room()) {
        auto& tenant = *ready_.front();
        ready_.pop_front();
        bytes += move_first(tenant.ready, flush);
        --ready_partitions_;
        if (!tenant.ready.empty()) {
            ready_.push_back(&tenant);
        }
    }
    return flush;
}

Permits::Stats FlushQueue::permits() const {
    const std::lock_guard lock(mutex_);
    auto stats = permits_.stats();
    stats.waiting = waiting_parts_;
    return stats;
}

void FlushQueue::release(Flush& flush) {
    const std::lock_guard lock(mutex_);
    flush.permit = {};
    if (flush.mode == AppendMode::waiting) {
        auto& tenant = *flush.partitions.front()->tenant;
        tenant.waiting_flush_running = false;
        --waiting_flushes_;
        if (!tenant.contended.empty()) {
            contended_.push_back(&tenant);
        }
    }
    for (const auto& part : flush.finished) {
        part.tenant->pending_bytes -= part.bytes;
        pending_bytes_ -= part.bytes;
    }
    for (auto* partition : flush.partitions) {
        if (!partition->segment.parts.empty()) {
            enqueue(*partition);
        } else if (!partition->waiting.empty()) {
            partition->segment = {};
            enqueue(*partition);
        } else {
            if (--partition->tenant->partitions == 0) {
                tenants_.erase(tenants_.find(*partition->tenant->id));
            }
            partitions_.erase(partitions_.find(*partition->key));
        }
    }
}

} // namespace queen::broker
