#include "broker/ack/failed_messages.hpp"

#include "model/frame.hpp"
#include "model/segment.hpp"

namespace queen::broker {

Task<Result<void>> FailedMessages::read(Segments& segments, const Wanted& wanted) {
    final_ = ++rounds_ > kMaxRounds;
    if (final_) {
        co_return {};
    }
    messages_.clear();
    payloads_.clear();
    std::size_t count = 0;
    for (const auto& partition : wanted) {
        QUEEN_CHECK(read_partition(segments, partition.first, partition.second));
        count += partition.second.size();
    }
    final_ = messages_.size() < count;
    co_return {};
}

Task<Result<void>> FailedMessages::read_partition(Segments& segments, Uuid partition_id,
                                                  const std::set<Offset>& offsets) {
    std::size_t bytes = 0;
    for (auto next = offsets.begin(); next != offsets.end() && bytes < kMaxBytes;) {
        QUEEN_TRY(const auto segment, segments.at(partition_id, *next));
        if (!segment) {
            ++next;
            continue;
        }
        const auto decoded = decode_segment(segment->blob);
        for (const auto end = offsets.upper_bound(std::max(segment->end, *next)); next != end;
             ++next) {
            const auto index = static_cast<std::size_t>(next->value() - segment->base.value());
            const Frame* found = decoded ? (*decoded)->at(index) : nullptr;
            if (found == nullptr || bytes >= kMaxBytes) {
                continue;
            }
            const Frame& frame = *found;
            bytes += frame.payload.size();
            messages_.push_back(
                {partition_id, *next, frame.message_id, std::string(frame.transaction_id),
                 frame.trace_id, std::string(frame.producer_sub),
                 payloads_.emplace_back(frame.payload), frame.encrypted, segment->created_at});
        }
    }
    co_return {};
}

} // namespace queen::broker
