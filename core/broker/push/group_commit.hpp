#pragma once
#include "broker/push/flush_queue.hpp"

#include <span>

namespace queen::broker {

/// Runs the flushes of a FlushQueue. It packs one segment per partition, appends them in one
/// statement, and decides for each whether it is stored, has failed or is sent again.
///
/// A statement is repeated only if it certainly took no effect. After a timeout or a lost
/// connection, only the client knows whether its transaction ids make a retry safe.
/// @thread worker
class GroupCommit {
public:
    GroupCommit(Store& store, Announcer& announcer, const Clock& clock, Push::Options options,
                DedupCache* dedup);

    void add(const std::shared_ptr<PushJob>& job);
    Permits::Stats permits() const { return queue_.permits(); }

private:
    using Partition = FlushQueue::Partition;
    using Segment = FlushQueue::Segment;
    /// A segment in a running statement.
    struct Sent {
        Partition* partition;
        std::string hashes;
        VerifiedRange range;
    };
    struct Flush : FlushQueue::Flush {
        /// Statements still to run: one, unless a bad segment is being isolated.
        std::vector<std::vector<Partition*>> statements;
        std::vector<Sent> sent;
    };

    void start_flushes();
    void run(const std::shared_ptr<Flush>& flush);
    std::vector<PushSegment> pack(Flush& flush, std::span<Partition* const> partitions);
    void end(Flush& flush);

    void on_results(Flush& flush, const std::vector<PushOutcome>& outcomes);
    void on_result(Flush& flush, const Sent& sent, const PushOutcome& outcome);
    void on_error(Flush& flush, const Error& error);

    Store& store_;
    Announcer& announcer_;
    const Clock& clock_;
    const Push::Options options_;
    DedupCache* const dedup_;
    const std::shared_ptr<Encryption> encryption_;
    const SegmentPacker packer_;
    FlushQueue queue_;
};

} // namespace queen::broker
