#pragma once
#include "broker/claims/claim_result.hpp"
#include "store/arguments.hpp"

#include <map>

namespace queen::broker {

struct SegmentRow {
    Uuid partition_id;
    std::int64_t base_offset, end_offset;
    WallTime created_at, server_start;
    std::optional<std::string> blob; ///< nullopt if the broker has it
    QUEEN_SQL_ROW(claimed_segment, partition_id, base_offset, end_offset, created_at, server_start,
                  blob)
};

/// The segments of one claim statement, which it sends once for all its pops. It leaves out those
/// of the segment cache, so this class holds them, and an eviction cannot take them meanwhile.
/// Call the functions in the order of their declaration.
/// @thread one at a time
class ClaimedSegments {
public:
    /// @param cache may be null
    explicit ClaimedSegments(SegmentCache* cache) : cache_(cache) {}

    /// Names a partition that the statement is likely to claim. It needs a cache.
    void expect(const SegmentCache::Partition& partition) { cache_->find(partition, held_); }
    /// The argument p_cached of the SQL function _segment_row.
    std::string listing() const;
    void add(SegmentRow row);
    /// Appends claimed messages to their batch, without their contents. Retention may have deleted
    /// them during the claim.
    void cut(ClaimedPartition& batch, OffsetRange offsets, std::int32_t attempt,
             std::int32_t priority, std::int32_t failures);
    /// Gives the batches of a result their contents, and caches the segments that were read in
    /// part.
    void fill(std::string_view tenant, ClaimResult& result);

private:
    struct Segment {
        SegmentRow row;
        std::size_t uses = 0;
        std::size_t left = 0; ///< its messages after the last one that was claimed
        SegmentPtr shared{};
    };

    void fill(const SegmentCache::Partition& partition, Segment& from, ClaimedSegment& to);

    SegmentCache* const cache_;
    std::vector<SegmentPtr> held_;
    std::map<std::pair<Uuid, std::int64_t>, Segment> segments_; ///< by partition and last offset
};

} // namespace queen::broker
