#include "broker/push/segment_packer.hpp"

#include "base/assert.hpp"
#include "base/text/text.hpp"
#include "model/frame.hpp"
#include "model/headers.hpp"
#include "model/names.hpp"
#include "model/segment.hpp"

#include <algorithm>
#include <memory_resource>
#include <unordered_map>
#include <utility>

namespace queen::broker {

namespace {

/// The fixed fields of a frame, with room to spare.
constexpr std::size_t kUsualFrameOverhead = 32;

using Names = std::pair<std::string_view, std::string_view>;

struct HashNames {
    std::size_t operator()(const Names& names) const noexcept {
        const std::hash<std::string_view> hash;
        return hash(names.first) * 31 + hash(names.second);
    }
};

/// Points each repeated transaction id at its first item, and takes it out of the group.
void remove_repeats(PushLayout::Group& group, std::vector<PushLayout::Slot>& slots) {
    if (group.items.size() < 2) {
        return;
    }
    std::pmr::monotonic_buffer_resource arena;
    std::pmr::unordered_map<TxnHash, std::size_t> leaders(group.items.size(), &arena);
    for (const auto i : group.items) {
        slots[i].leader = leaders.try_emplace(slots[i].hash, i).first->second;
    }
    std::erase_if(group.items, [&](std::size_t i) { return slots[i].leader != i; });
}

/// Records the job fields of the segment's next frame.
void add_job(PushSegment& segment, const PushItem& item) {
    JobFrame& frame = segment.jobs.emplace_back(
        JobFrame{static_cast<std::int32_t>(segment.count), item.job.priority, {}, {}});
    if (!item.job.id.empty()) {
        frame.job_id = item.job.id;
        frame.task = item.job.task;
        frame.transaction_id = item.transaction_id;
    }
    segment.top_priority = std::max(segment.top_priority, item.job.priority);
}

} // namespace

std::string_view PushItem::content(std::string& buffer, bool all) const {
    const std::string options = job.members(all);
    return headers.empty() && options.empty() ? payload
                                              : buffer = attach_headers(payload, headers, options);
}

PushLayout lay_out(std::vector<PushItem>& items, Uuid7& ids) {
    PushLayout layout;
    layout.slots.reserve(items.size());
    std::pmr::monotonic_buffer_resource arena;
    std::pmr::unordered_map<Names, std::size_t, HashNames> group_of(&arena);
    std::size_t group = 0;
    const auto now = SystemClock::wall();
    for (std::size_t i = 0; i < items.size(); ++i) {
        auto& item = items[i];
        const auto message_id = item.message_id.known() ? item.message_id : ids.next(now);
        const bool generated = item.transaction_id.empty() && !item.message_id.known();
        if (item.transaction_id.empty()) {
            item.transaction_id = to_string(message_id);
        }
        // Most requests write to one partition, or to each of several in turn.
        if (i == 0 || item.partition != items[i - 1].partition ||
            item.queue != items[i - 1].queue) {
            group = group_of.try_emplace({item.queue, item.partition}, layout.groups.size())
                        .first->second;
        }
        if (group == layout.groups.size()) {
            layout.groups.push_back({item.queue, item.partition, {}});
        }
        layout.groups[group].items.push_back(i);
        layout.slots.push_back(
            {message_id, i, hash_transaction_id(item.transaction_id), generated});
    }
    for (auto& each : layout.groups) {
        remove_repeats(each, layout.slots);
    }
    return layout;
}

PushSegment SegmentPacker::pack(const std::string& tenant, const PushLayout::Group& group,
                                const std::vector<PushItem>& items, const PushLayout& layout,
                                bool encrypted) const {
    const Part part{group, items, layout};
    return pack(tenant, {&part, 1}, encrypted);
}

PushSegment SegmentPacker::pack(const std::string& tenant, std::span<const Part> parts,
                                bool encrypted) const {
    PushSegment segment;
    segment.tenant = tenant;
    segment.queue = parts.front().group.queue;
    segment.partition = parts.front().group.partition;
    segment.encrypted = encrypted;
    segment.generated_ids = true;
    std::size_t count = 0;
    std::size_t bytes = 0;
    for (const auto& [group, items, layout] : parts) {
        count += group.items.size();
        for (const auto i : group.items) {
            bytes += items[i].payload.size() + items[i].transaction_id.size() + kUsualFrameOverhead;
        }
    }
    segment.hashes.reserve(count * sizeof(TxnHash));
    std::string frames;
    frames.reserve(bytes);
    std::string buffer;
    for (const auto& [group, items, layout] : parts) {
        for (const auto i : group.items) {
            const auto& item = items[i];
            const bool seal = encrypted || item.always_encrypt;
            std::string_view content = item.content(buffer);
            if (seal) {
                QUEEN_ASSERT(cipher_ != nullptr, "nothing is encrypted without a key");
                content = buffer = cipher_->seal(content);
            }
            // This cannot fail: the lengths of id and subject were checked with the request.
            (void)append_frame(frames, {.message_id = layout.slots[i].message_id,
                                        .trace_id = item.trace_id,
                                        .transaction_id = item.transaction_id,
                                        .producer_sub = item.producer_sub,
                                        .payload = content,
                                        .encrypted = seal});
            segment.hashes.append(layout.slots[i].hash.view());
            segment.generated_ids &= layout.slots[i].generated;
            if (item.job.any()) {
                add_job(segment, item);
            }
            ++segment.count;
        }
    }
    segment.blob = pack_segments(frames, zstd_level_);
    return segment;
}

std::string partition_key(std::string_view tenant, std::string_view queue,
                          std::string_view partition) {
    std::string key;
    key.reserve(tenant.size() + queue.size() + partition.size() + 2);
    key.append(tenant).append(1, kKeySeparator).append(queue);
    key.append(1, kKeySeparator).append(partition);
    return key;
}

} // namespace queen::broker
