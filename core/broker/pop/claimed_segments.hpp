#pragma once
#include "broker/pop/claim_result.hpp"

namespace queen::broker {

/// Connects one claim statement with the segment cache. It holds the cached segments that the
/// statement may leave out, so that an eviction cannot take them meanwhile.
/// @thread one at a time
class ClaimedSegments {
public:
    explicit ClaimedSegments(SegmentCache& cache) : cache_(cache) {}

    /// Call it before the statement, for each partition that it is likely to claim.
    void expect(const SegmentCache::Partition& partition) { cache_.find(partition, held_); }
    /// The argument p_cached of the SQL function _blob_to_send.
    std::string listing() const;
    /// Caches the segments of a result that were read in part. Call it for every result of the
    /// statement before fill(), because the statement sends a shared segment only once.
    void keep(std::string_view tenant, ClaimResult& result);
    /// Fills in the segments that the statement left out.
    void fill(ClaimResult& result) const;

private:
    void keep(std::string_view tenant, ClaimedPartition& batch);
    SegmentPtr find(const SegmentId& id) const;

    SegmentCache& cache_;
    std::vector<SegmentPtr> held_;
};

} // namespace queen::broker
