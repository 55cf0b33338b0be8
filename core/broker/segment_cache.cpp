#include "broker/segment_cache.hpp"

#include <algorithm>
#include <bit>

namespace queen::broker {
namespace {

constexpr std::size_t kMinBytes = 2048; // uncompressed
/// Each entry lengthens the claims of its partition. A guess.
constexpr std::size_t kMaxPerPartition = 4;
constexpr std::size_t kEntryBytes = 384; // besides the messages; an estimate
constexpr std::chrono::seconds kKeepingUp{10};

std::size_t combine(std::size_t seed, std::string_view text) {
    return seed * 31 + std::hash<std::string_view>()(text);
}

std::size_t hash_of_queue(const SegmentCache::Partition& partition) {
    return combine(combine(0, partition.tenant), partition.queue);
}

std::size_t hash_of(const SegmentCache::Partition& partition) {
    return combine(hash_of_queue(partition), partition.name);
}

} // namespace

SharedSegment::SharedSegment(const SegmentId& id, std::size_t frames, std::string blob)
    : id_(id), size_(stated_segment_size(blob)),
      memory_(kEntryBytes + size_ + std::bit_ceil(frames) * sizeof(Frame)), blob_(std::move(blob)) {
}

Decoded SharedSegment::decode() const {
    std::call_once(once_, [this] {
        decoded_ = decode_segment(blob_);
        damaged_ = !decoded_;
        std::string().swap(blob_);
    });
    return decoded_;
}

bool SegmentCache::fits(std::string_view blob) const noexcept {
    const std::size_t size = stated_segment_size(blob);
    return size >= kMinBytes && size <= std::min(kSegmentBytes, max_bytes_);
}

void SegmentCache::add(const Partition& partition, SegmentPtr segment) {
    if (segment->memory() > max_bytes_) {
        return;
    }
    const std::size_t key = hash_of(partition);
    std::vector<SegmentPtr> evicted; // freed after the unlock
    const std::lock_guard lock(mutex_);
    for (bytes_ += segment->memory(); bytes_ > max_bytes_; entries_.pop_front()) {
        Entry& oldest = entries_.front();
        if (const auto list = by_partition_.find(oldest.key); list != by_partition_.end()) {
            if (std::erase(list->second, oldest.segment) > 0 && list->second.empty()) {
                by_partition_.erase(list);
            }
        }
        bytes_ -= oldest.segment->memory();
        evicted.push_back(std::move(oldest.segment));
    }
    auto& list = by_partition_[key];
    std::erase_if(list, [&](const SegmentPtr& old) { return old->id() == segment->id(); });
    if (list.size() == kMaxPerPartition) {
        list.erase(list.begin());
    }
    list.push_back(segment);
    entries_.push_back({key, std::move(segment)});
}

void SegmentCache::written(const Partition& partition, const SegmentId& id, std::size_t frames,
                           std::string_view blob) {
    if (!fits(blob) || blob.starts_with(kBundleMagic)) {
        return;
    }
    const SteadyTime at = caught_up_at_.at(hash_of_queue(partition) % caught_up_at_.size());
    if (at != SteadyTime() && clock_.now() < at + kKeepingUp) {
        add(partition, std::make_shared<SharedSegment>(id, frames, std::string(blob)));
    }
}

void SegmentCache::caught_up(const Partition& partition) {
    caught_up_at_.at(hash_of_queue(partition) % caught_up_at_.size()) = clock_.now();
}

void SegmentCache::find(const Partition& partition, std::vector<SegmentPtr>& found) const {
    const std::size_t key = hash_of(partition);
    const std::lock_guard lock(mutex_);
    if (const auto list = by_partition_.find(key); list != by_partition_.end()) {
        for (const SegmentPtr& segment : list->second) {
            if (!segment->damaged() && !std::ranges::contains(found, segment)) {
                found.push_back(segment);
            }
        }
    }
}

SegmentCache::Stats SegmentCache::stats() const {
    const std::lock_guard lock(mutex_);
    return {.bytes = bytes_, .hits = hits_, .misses = misses_};
}

} // namespace queen::broker
