#include "broker/pop/claimed_segments.hpp"

#include "store/arguments.hpp"

#include <algorithm>
#include <utility>

namespace queen::broker {

std::string ClaimedSegments::listing() const {
    std::string bytes;
    for (const SegmentPtr& segment : held_) {
        store::append_binary(bytes, segment->id().partition_id);
        store::append_binary(bytes, segment->id().base);
        store::append_binary(bytes, segment->id().created_at);
    }
    return bytes;
}

SegmentPtr ClaimedSegments::find(const SegmentId& id) const {
    const auto found = std::ranges::find(held_, id, &SharedSegment::id);
    return found != held_.end() ? *found : nullptr;
}

void ClaimedSegments::keep(std::string_view tenant, ClaimResult& result) {
    for (ClaimedPartition& batch : result.partitions) {
        keep(tenant, batch);
    }
}

void ClaimedSegments::keep(std::string_view tenant, ClaimedPartition& batch) {
    const SegmentCache::Partition partition{tenant, batch.queue, batch.partition};
    for (ClaimedSegment& segment : batch.segments) {
        const SegmentId id{batch.partition_id, segment.base, segment.created_at};
        const bool fits = cache_.fits(segment.blob);
        if (fits) {
            cache_.count(false);
        }
        const bool wanted = fits || batch.mode == ClaimedPartition::Mode::shared;
        const bool finished = segment.start + segment.take == segment.frames;
        if (!wanted || finished || segment.blob.empty() || find(id)) {
            continue;
        }
        segment.shared =
            std::make_shared<SharedSegment>(id, segment.frames, std::exchange(segment.blob, {}));
        held_.push_back(segment.shared);
        if (fits) {
            cache_.add(partition, segment.shared);
        }
    }
    if (batch.drained) {
        cache_.caught_up(partition);
    }
}

void ClaimedSegments::fill(ClaimResult& result) const {
    for (auto* batches : {&result.partitions, &result.exhausted}) {
        for (ClaimedPartition& batch : *batches) {
            for (ClaimedSegment& segment : batch.segments) {
                if (segment.blob.empty() && !segment.shared) {
                    segment.shared = find({batch.partition_id, segment.base, segment.created_at});
                    cache_.count(true);
                }
            }
        }
    }
}

} // namespace queen::broker
