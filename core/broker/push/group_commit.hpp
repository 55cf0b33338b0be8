#pragma once
#include "broker/push/flush_queue.hpp"
#include "metrics/activity.hpp"
#include "model/segment.hpp"

namespace queen::broker {

class Announcer;
class DedupCache;
class SegmentCache;

/// Stores pushed messages in the database. Concurrent requests share segments, statements and
/// commits. Each flush of the FlushQueue packs one segment per partition, appends them in one
/// statement, and decides for each whether it is stored, has failed or is sent again.
///
/// A statement is repeated only if it certainly took no effect. After a timeout or a lost
/// connection, only the client knows whether its transaction ids make a retry safe.
/// @thread worker
class GroupCommit {
public:
    using Append = std::function<Task<Result<std::vector<PushOutcome>>>(
        std::span<const PushSegment>, AppendMode)>;
    struct Dependencies {
        Append append; ///< see append_segments()
        Originals& originals;
        Announcer& announcer;
        Encryption& encryption;
        metrics::Activity& activity;
        const Clock& clock;
        DedupCache* dedup; ///< null: the database compares every message with the whole window
        SegmentCache* cache = nullptr; ///< is offered the committed segments
    };
    struct Options {
        int zstd_level = kDefaultZstdLevel;
        std::chrono::milliseconds wait{30'000};      ///< for a flush to start
        std::chrono::milliseconds lock_wait{15'000}; ///< for a partition that stays locked
        FlushQueue::Limits limits{};
    };

    GroupCommit(Dependencies dependencies, Options options);

    /// As push(), without the spool. The request has at least one item.
    Task<PushResults> store(PushRequest& request);
    Permits::Stats permits() const { return queue_.permits(); }

private:
    using Flush = FlushQueue::Flush;
    using Partition = FlushQueue::Partition;
    using Partitions = std::vector<Partition*>;

    void start_flushes();
    Task<> run(Flush flush);
    Task<> apply_duplicates(Flush& flush, const Partitions& partitions,
                            std::span<const PushSegment> sent,
                            std::span<const PushOutcome> outcomes);
    std::vector<PushSegment> pack(Flush& flush, Partitions& partitions);
    void announce(std::span<const PushSegment> sent, std::span<const PushOutcome> outcomes) const;
    void apply(Flush& flush, Partition& partition, const PushSegment& sent,
               const PushOutcome& outcome) const;
    void retry_or_fail(Flush& flush, FlushQueue::Segment& segment, const Error& error) const;

    const Dependencies with_;
    const Options options_;
    const SegmentPacker packer_;
    Uuid7 ids_;
    FlushQueue queue_;
};

} // namespace queen::broker
