#include "broker/transactions/prepared_transaction.hpp"

#include <algorithm>

namespace queen::broker {

bool PreparedTransaction::stores() const {
    const auto sets = [](const auto& change) { return change.second.has_value(); };
    return !request.pushes.empty() ||
           (request.cycle && std::ranges::any_of(request.cycle->changes, sets));
}

PushSegment SegmentWriter::pack(const std::string& tenant,
                                std::span<const SegmentPacker::Part> parts, bool encrypted) const {
    PushSegment segment = packer_.pack(tenant, parts, encrypted);
    if (dedup_ != nullptr) {
        segment.verified = dedup_->verify(partition_key(tenant, segment.queue, segment.partition),
                                          segment.hashes, segment.generated_ids);
    }
    return segment;
}

void SegmentWriter::stored(const PushSegment& segment, const PushOutcome& outcome) const {
    if (segment.verified) {
        dedup_->learn(partition_key(segment.tenant, segment.queue, segment.partition),
                      segment.hashes, *segment.verified, outcome);
    }
}

} // namespace queen::broker
