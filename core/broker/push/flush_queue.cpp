#include "broker/push/flush_queue.hpp"

#include <memory_resource>
#include <numeric>
#include <unordered_set>

namespace queen::broker {
namespace {

using Part = FlushQueue::Part;

/// Requests are merged into a segment up to this size, because a pop reads whole segments.
constexpr std::size_t kMergedBytes = 512u << 10;
/// Memory of a pending message besides its payload and id.
constexpr std::size_t kMessageOverhead =
    sizeof(PushItem) + sizeof(PushItemResult) + sizeof(PushLayout::Slot);

std::size_t bytes_of(const SegmentPacker::Part& messages) {
    std::size_t bytes = 0;
    for (const auto i : messages.group.items) {
        bytes += messages.items[i].payload.size() + messages.items[i].transaction_id.size() +
                 kMessageOverhead;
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
FlushQueue::FlushQueue(const Clock& clock, const Push::Options& options)
    : options_(options), permits_(clock, options.max_flushes, Permits::Overlap::always) {}

bool FlushQueue::add(const std::shared_ptr<PushJob>& job) {
    std::list<Part> parts;
    std::vector<std::string> keys;
    keys.reserve(job->groups());
    for (std::size_t group = 0; group < job->groups(); ++group) {
        const auto messages = job->messages(group);
        parts.push_back({job, group, bytes_of(messages)});
        keys.push_back(
            partition_key(job->tenant(), messages.group.queue, messages.group.partition));
    }
    const std::lock_guard lock(mutex_);
    if (pending_bytes_ >= options_.max_pending_bytes) {
        return false;
    }
    waiting_parts_ += parts.size();
    for (auto& key : keys) {
        const auto [entry, idle] = partitions_.try_emplace(std::move(key));
        auto& partition = entry->second;
        if (idle) {
            partition.key = &entry->first;
            ready_.push_back(&partition);
        }
        pending_bytes_ += parts.front().bytes;
        partition.waiting.splice(partition.waiting.end(), parts, parts.begin());
    }
    return true;
}

std::optional<FlushQueue::Flush> FlushQueue::take() {
    const std::lock_guard lock(mutex_);
    Flush flush;
    if (!contended_.empty() && !waiting_flush_running_) {
        waiting_flush_running_ = true;
        flush.mode = AppendMode::waiting;
    } else if (ready_.empty() || !(flush.permit = permits_.try_acquire(ready_.size()))) {
        return std::nullopt;
    }
    auto& line = flush.mode == AppendMode::waiting ? contended_ : ready_;
    std::size_t bytes = 0;
    while (!line.empty() && flush.partitions.size() < options_.call_segments &&
           bytes < options_.call_bytes) {
        auto& partition = *flush.partitions.emplace_back(line.front());
        line.pop_front();
        auto& parts = partition.segment.parts;
        if (parts.empty()) {
            parts.splice(parts.end(), partition.waiting, partition.waiting.begin(),
                         segment_end(partition.waiting));
            waiting_parts_ -= parts.size();
        }
        bytes += bytes_of(parts);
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
        waiting_flush_running_ = false;
    }
    pending_bytes_ -= bytes_of(flush.finished);
    for (auto* partition : flush.partitions) {
        if (!partition->segment.parts.empty()) {
            (partition->segment.mode == AppendMode::waiting ? contended_ : ready_)
                .push_back(partition);
        } else if (!partition->waiting.empty()) {
            partition->segment = {};
            ready_.push_back(partition);
        } else {
            partitions_.erase(partitions_.find(*partition->key));
        }
    }
}

} // namespace queen::broker
