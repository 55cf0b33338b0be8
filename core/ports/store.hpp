// ports/store.hpp - what the broker asks of PostgreSQL. Asynchronous: nothing in the broker ever
// holds a session. Each call waits in its lane for a session until `deadline`; `done` runs exactly
// once, on a worker thread, after the session was given back, so it may render at leisure.
#pragma once
#include "base/clock.hpp"
#include "base/result.hpp"
#include "broker/push/push_types.hpp"
#include "model/hash.hpp"

#include <queen/plugin/candidates.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace queen {

template <class T>
using Done = std::function<void(Result<T>)>;

using broker::AppendMode;
using broker::PushOutcome;
using broker::PushSegment;
using broker::StoredSegment;
using broker::VerifiedRange;

/// How the store is asked to pop. Names are checked before.
struct PopArgs {
    /// What a wildcard or discovery pop does after it has registered the group.
    enum class Scan {
        full,   ///< claims among all partitions
        recent, ///< claims among the 10,000 most recently written partitions
        queues  ///< claims nothing and fills PopResult::pending_queues
    };

    std::string tenant;
    std::string queue; ///< empty for discovery
    std::string group;
    std::int32_t budget = 1;        ///< messages over all partitions
    std::int32_t lease_seconds = 0; ///< 0: the queue's lease time, else 60
    std::string worker;             ///< the lease id
    bool auto_ack = false;
    std::int32_t max_partitions = 1;
    std::string sub_mode = "all";
    std::string sub_from;
    bool skip_window = false;
    std::optional<bool> conflate{};                  ///< nullopt: whatever the group has
    std::int64_t max_bytes = std::int64_t{64} << 20; ///< uncompressed, over all partitions
    bool backlog = false; ///< list pops: also read CandidateState::backlog
    Scan scan = Scan::full;
};

struct PoppedSegment {
    Offset base{-1};
    std::uint32_t start = 0; ///< first frame to deliver
    std::uint32_t take = 0;
    WallTime created_at{};
    std::string blob;
};

struct PoppedPartition {
    std::string queue; ///< set by discovery only
    std::string partition;
    Uuid partition_id;
    std::int32_t attempt = 1;
    std::optional<std::chrono::milliseconds> lease_left; ///< of a leased batch
    bool drained = false;
    std::vector<PoppedSegment> segments;
};

/// The store's verdict on one name of a list pop. Names it did not reach have none.
struct CandidateState {
    enum class Kind { took, empty, leased } kind = Kind::empty;
    std::string partition;
    Uuid partition_id;
    std::chrono::milliseconds left{0};        ///< leased: until the foreign lease ends
    std::optional<plugin::Backlog> backlog{}; ///< without the batch that was taken
};

struct PopResult {
    std::vector<PoppedPartition> partitions;
    std::vector<CandidateState> states; ///< list pops only
    bool seeded = true;                 ///< list pops: false when the group's marker is gone
    std::int64_t delay_seconds = 0;     ///< the queue's, as read by this pop
    std::int64_t window_seconds = 0;
    std::chrono::milliseconds min_pop_wait{0}; ///< the queue's; 0 for discovery
    bool conflates = false;                    ///< the group takes the newest of a partition alone
    bool conflation_conflict = false;          ///< and the pop wanted something else
    std::vector<std::string> pending_queues{}; ///< with claimable messages, in random order
};

enum class AckStatus { completed, failed, retry, dlq };

struct HashAck {
    TxnHash hash; ///< zeros if the ack names only an offset
    AckStatus status;
    std::string reason{}; ///< the consumer's, for the dead letter that may come of it
    std::optional<Offset> offset{};
};

/// A message as it is stored, to be kept as a dead letter.
struct Letter {
    Offset offset{-1};
    Uuid message_id;
    Uuid trace_id; ///< unknown: none
    std::string transaction_id;
    std::string producer_sub; ///< empty: none
    std::string payload;      ///< the bytes of the frame
    bool encrypted = false;
    WallTime created_at{}; ///< of its segment
};

/// Acks of one (partition, group, lease), settled together.
struct HashAcks {
    std::string tenant;
    Uuid partition_id;
    std::string group;
    std::string worker; ///< the lease id; empty: lease-less
    std::vector<HashAck> items;
    std::vector<Letter> letters;     ///< distinct offsets, ascending
    bool no_further_letters = false; ///< what is missing cannot be had: settle without it
};

struct HashAckOutcome {
    bool ok = false;
    std::string error; ///< when not ok
    std::int64_t acked = 0;
    std::int64_t completed = 0; ///< messages, including those that no item names
    bool lease_released = false;
    bool freed = false;   ///< a retry delay ended before its time
    bool covered = false; ///< this ack released the lease with its whole batch completed
    bool dropped = false;
    /// Not empty: nothing was done, for these offsets are to become letters and not all were there.
    std::vector<Offset> wanted;
    std::vector<std::size_t> filed;    ///< items that became dead letters
    std::vector<std::size_t> rejected; ///< items whose message should have, and stays
    std::int64_t conflated = 0;        ///< messages that a conflated batch skipped
    std::optional<Offset> head;        ///< offset the cursor was clamped at
    std::string queue;                 ///< of the partition, for the announce; empty when unknown
    std::string partition;
    std::vector<std::size_t> noop, stale, unresolved, mismatched; ///< items that changed nothing
    std::vector<std::size_t> dropped_items;     ///< given up without a dead letter
    std::vector<std::size_t> redelivered_items; ///< completed, but behind one that comes back
};

/// Completes the whole batch of a lease.
struct PositionAck {
    Uuid partition_id;
    std::string group;
    Offset first{-1}; ///< of the batch; refused when some of it was acked before
    Offset last{-1};
    std::string worker;
};
struct PositionAckOutcome {
    bool ok = false; ///< false: nothing was done; an ack by hash reports the reason
    std::int64_t acked = 0;
    std::string queue; ///< of the partition
    std::string partition;
    std::int64_t conflated = 0; ///< messages that a conflated batch skipped
};

struct RenewOutcome {
    std::int64_t renewed = 0;
    std::optional<WallTime> expires_at; ///< the earliest
};

/// A scope of pending work, for the probes.
struct PendingQuery {
    std::string tenant, queue, group;
    std::optional<std::string> partition;                      ///< pinned
    std::optional<std::pair<std::string, std::string>> labels; ///< discovery: namespace, task
    bool recent_only = false; ///< wildcard: as PopArgs::Scan::recent
};

/// Asks for the claimable partitions of a group, among one page and the recently written ones.
struct AuditQuery {
    std::string tenant, queue, group;
    Uuid after{}; ///< the end of the previous page; zero for the first
};

struct AuditPage {
    struct Row {
        std::string partition;
        std::int64_t fingerprint = 0; ///< changes with every delivery from the partition
    };
    std::vector<Row> claimable;
    Uuid end{}; ///< zero on the last page
};

/// Where a page of a walk ended, as it said. Whoever asks for the next one only passes it on.
struct ReseedKey {
    Uuid partition_id;
    WallTime written{}; ///< windowed walks only
};

/// One page of a walk over the partitions of a queue.
struct ReseedQuery {
    std::string tenant, queue, group;
    std::chrono::milliseconds window{0}; ///< only what was written that long ago or later; 0: all
    std::uint32_t partitions = 10'000;   ///< how many the page looks at
    std::optional<ReseedKey> after;      ///< nullopt: the first page
    bool backlog = false;                ///< also read the backlogs and the priority
};

struct ReseedPage {
    struct Row {
        std::string partition;
        Uuid partition_id;
        std::optional<plugin::Backlog> backlog{};
    };
    bool exists = false;            ///< the queue
    std::int64_t delay_seconds = 0; ///< the queue's, as read by this page
    std::int64_t window_seconds = 0;
    std::vector<Row> rows;         ///< probably pending; leased ones too
    std::optional<ReseedKey> next; ///< when partitions are left
    Uuid queue_id;                 ///< of the queue when it exists; another one was made anew
    std::int64_t deleted = 0;      ///< its partitions that were removed since it was made
    std::optional<std::int32_t> priority{};
};

/// @thread any. Every error is a value; no call throws.
class Store {
public:
    virtual ~Store() = default;
    using Deadline = SteadyTime;

    /// Appends segments of distinct partitions in one transaction. Outcomes are in input order.
    virtual void push(Deadline, std::vector<PushSegment>, AppendMode,
                      Done<std::vector<PushOutcome>>) = 0;
    /// The segment that holds the offset; nullopt when retention took it (log_segment_at_v1).
    virtual void segment_at(Deadline, Uuid partition_id, Offset,
                            Done<std::optional<StoredSegment>>) = 0;

    virtual void pop_list(Deadline, PopArgs, std::vector<std::string> partitions,
                          Done<PopResult>) = 0;
    virtual void pop_wildcard(Deadline, PopArgs, Done<PopResult>) = 0;
    virtual void pop_specific(Deadline, PopArgs, std::string partition, Done<PopResult>) = 0;
    virtual void pop_discover(Deadline, PopArgs, std::string ns, std::string task,
                              Done<PopResult>) = 0;
    /// Records where a group starts in a scope, without claiming. Creates a named partition.
    /// @param mode "all" or "new"
    virtual void subscribe(Deadline, PendingQuery scope, std::string mode,
                           std::optional<bool> conflate, Done<void>) = 0;
    virtual void has_pending(Deadline, PendingQuery, Done<bool>) = 0;
    /// Results are in input order.
    virtual void audit(Deadline, std::vector<AuditQuery>, Done<std::vector<AuditPage>>) = 0;
    /// Releases the batches of a lease as if they had not been delivered. The result says, in input
    /// order, which partitions the lease still held.
    virtual void release_undelivered(Deadline, std::vector<Uuid> partitions, std::string group,
                                     std::string worker, Done<std::vector<bool>>) = 0;

    virtual void ack_by_hash(Deadline, HashAcks, Done<HashAckOutcome>) = 0;
    /// Outcomes are in input order and independent of each other.
    virtual void ack_positions(Deadline, std::string tenant, std::vector<PositionAck>,
                               Done<std::vector<PositionAckOutcome>>) = 0;
    virtual void renew_lease(Deadline, std::string tenant, std::string worker, std::chrono::seconds,
                             Done<RenewOutcome>) = 0;

    /// A read of bounded time, whatever the queue's size.
    virtual void reseed_page(Deadline, ReseedQuery, Done<ReseedPage>) = 0;
};

} // namespace queen
