#pragma once
#include "store/pg/statement_runner.hpp"

#include <memory>
#include <mutex>
#include <set>

namespace queen::store {

/// Rewrites oversized segments as several small ones, so that a small read does not keep paying for
/// a large segment. Earlier releases stored each push as one segment, whatever its size.
///
/// Readers report the segments that they receive, so a segment that nobody reads is never
/// rewritten. One split runs at a time. A report may be dropped, because the next read repeats it.
///
/// Locks: `mutex_` is a leaf.
/// @thread any
class SegmentSplitter : public std::enable_shared_from_this<SegmentSplitter> {
public:
    SegmentSplitter(const Asker& asker, const Clock& clock, std::chrono::milliseconds wait,
                    int zstd_level);

    /// Starts to split the segment in the background if it is oversized.
    void report(const Uuid& partition_id, Offset base, std::string_view blob);

private:
    using Key = std::pair<Uuid, Offset>;

    void read(const Key& key);
    void write(const Key& key, const StoredSegment& segment);
    void finish(const Key& key, bool failed);

    const StatementRunner runner_;
    const Clock& clock_;
    const int zstd_level_;
    std::mutex mutex_;
    std::set<Key> pending_; ///< includes the running split
    SteadyTime paused_until_{};
};

} // namespace queen::store
