#pragma once
#include "base/permits.hpp"
#include "broker/push/encryption.hpp"
#include "broker/push/push_job.hpp"

#include <deque>
#include <list>
#include <mutex>
#include <unordered_map>

namespace queen::broker {

/// Holds pushed messages until they can be written, and decides what each flush contains.
///
/// A flush starts as soon as a permit is free, so an idle broker adds no wait. Under load, messages
/// collect behind the running flushes. Those for one partition become one segment.
///
/// Tenants take turns to add a partition to a flush, so a large request does not hold up the rest.
///
/// Partitions that were locked, or whose dedup check is slow, go into a separate flush in waiting
/// mode, which needs no permit. It has the partitions of one tenant, and a tenant runs one at a
/// time.
///
/// Invariant: a partition with messages is in exactly one of its tenant's lines or in a flush.
/// Invariant: `ready_` has the tenants with ready partitions. `contended_` has those with contended
/// partitions and no waiting flush.
/// Locks: `mutex_` is taken before that of the permits.
/// @thread any
class FlushQueue {
public:
    struct Limits {
        std::size_t flush_segments = 512;
        std::size_t flush_bytes = 4u << 20;        ///< a flush is full at this size
        std::size_t max_flushes = 4;               ///< upper bound of the adaptive limit
        std::size_t max_pending_bytes = 96u << 20; ///< beyond it, requests fail as overloaded
    };
    struct Tenant;
    /// One request's messages for one partition.
    struct Part {
        PushJob* job;
        Resume<void> resume; ///< continues the request, which owns the job
        std::size_t group;
        std::size_t bytes; ///< of memory, estimated
        Tenant* tenant = nullptr;
        SegmentPacker::Part messages() const { return job->messages(group); }
        std::size_t size() const { return messages().group.items.size(); }
    };
    /// The parts that a flush is writing to one partition, and the state of their retries.
    struct Segment {
        std::list<Part> parts;
        AppendMode mode = AppendMode::immediate; ///< of the next attempt
        std::optional<SegmentForm> form;
        int lost_races = 0;
    };
    struct Partition;
    /// Exists while the tenant has pending messages. Requires `mutex_`.
    struct Tenant {
        const std::string* id = nullptr;
        std::list<Partition*> ready;
        std::list<Partition*> contended;
        bool waiting_flush_running = false;
        std::size_t partitions = 0;
        std::size_t pending_bytes = 0;
    };
    struct Partition {
        const std::string* key = nullptr;
        Tenant* tenant = nullptr;
        Segment segment;         ///< owned by the flush that has the partition
        std::list<Part> waiting; ///< requires `mutex_`
    };
    struct Flush {
        std::vector<Partition*> partitions;
        AppendMode mode = AppendMode::immediate;
        Permits::Permit permit;
        std::list<Part> finished; ///< the flush moves a part here when its result is final
    };

    FlushQueue(const Clock& clock, Limits limits);

    /// Returns false, and queues nothing, if too much is pending.
    bool add(PushJob& job, const Resume<void>& resume);
    /// Returns the next flush that may start, if there is one.
    std::optional<Flush> take();
    /// Ends a flush. Parts that are left in a segment are sent again before any later ones.
    void release(Flush& flush);

    Permits::Stats permits() const;

private:
    void enqueue(Partition& partition);
    /// Moves the first partition of a line into the flush. Returns the size of its segment.
    std::size_t move_first(std::list<Partition*>& line, Flush& flush);

    const Limits limits_;
    Permits permits_;
    mutable std::mutex mutex_;
    std::unordered_map<std::string, Partition> partitions_;
    std::unordered_map<std::string, Tenant> tenants_;
    std::deque<Tenant*> ready_;
    std::deque<Tenant*> contended_;
    std::size_t ready_partitions_ = 0;
    std::size_t waiting_flushes_ = 0;
    std::size_t waiting_parts_ = 0;
    std::size_t pending_bytes_ = 0;
};

} // namespace queen::broker
