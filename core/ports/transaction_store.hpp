// ports/transaction_store.hpp - messages stored, messages settled and timers set, all of it or
// nothing.
#pragma once
#include "broker/groups/cursor_changes.hpp"
#include "broker/kv/kv_op.hpp"
#include "broker/timers/timer_op.hpp"
#include "ports/store.hpp"

#include <string>
#include <vector>

namespace queen {

using broker::KvOp;
using broker::KvOutcome;
using broker::TimerOp;
using broker::TimerVerdict;

struct TransactionAck {
    Uuid partition_id;
    std::string group;
    std::string lease_id; ///< empty: the present holder's, who must be among the leases given
    TxnHash hash;         ///< zeros if the ack names only an offset
    AckStatus status = AckStatus::completed;
    std::string reason{}; ///< the consumer's, for the dead letter that may come of it
    std::optional<Offset> offset{};
};

/// Messages of one partition that a transaction brings as dead letters.
struct PartitionLetters {
    Uuid partition_id;
    std::vector<Letter> letters; ///< distinct offsets
};

/// Sets or deletes the cursor of a group in one partition.
struct PositionOp {
    std::string queue, partition, group;
    std::optional<std::int64_t> offset; ///< the next one to read; none deletes the cursor
    std::optional<std::string> metadata;
    std::string mode; ///< "all" or "new" subscribes a group that has no subscription; may be empty
};

// The SQLSTATEs of a PositionOp that the store rejects.
inline constexpr std::string_view kPositionQueueMissing = "QPOS0";
inline constexpr std::string_view kPositionOutOfRange = "QPOS1";

struct TransactionCall {
    std::string tenant; ///< uuid text
    std::vector<PushSegment> segments;
    std::vector<TransactionAck> acks;
    std::vector<std::string> required_leases; ///< each has to be live
    std::vector<PartitionLetters> letters;    ///< of distinct partitions
    bool no_further_letters = false;          ///< what is missing of them cannot be had
    std::vector<TimerOp> timers;              ///< before all else; each (queue, key) once (TX-2)
    std::string producer_sub;                 ///< for the timers; empty: none
    std::vector<KvOp> kv{};                   ///< run last
    std::vector<PositionOp> positions{};      ///< applied after the pushes and acks
};

struct TransactionOutcome {
    enum class Kind {
        committed,
        duplicate,   ///< a message is in the dedup window already
        form,        ///< a segment is not encrypted as its queue wants it
        rejected,    ///< an ack or a required lease was not honoured
        kv_conflict, ///< a required key-value condition failed
        letters      ///< messages are to become dead letters, which the call has to bring
    };
    /// A message that the dedup window holds.
    struct Repeat {
        std::size_t segment; ///< place in the call
        std::size_t frame;
        Offset first; ///< where the first one is
    };
    /// A segment to be packed again.
    struct OtherForm {
        std::size_t segment; ///< place in the call
        bool encrypted;      ///< what its queue wants
    };
    /// Why an ack cannot be honoured.
    enum class Refusal {
        told,        ///< by `error`, in the contract's words
        unresolved,  ///< nowhere in the ack window
        stale,       ///< beyond the leased batch
        committed,   ///< its message was acknowledged before
        mismatched,  ///< the message at its offset has another transaction id
        undelivered, ///< a nack of a message that was not delivered since its last one
        no_letter,   ///< it wants a dead letter, and none can be filed
    };
    struct Rejection {
        std::size_t ack; ///< place in the call
        Refusal refusal = Refusal::told;
        std::string error;
    };
    struct Wanted {
        Uuid partition_id;
        std::vector<Offset> offsets; ///< ascending
    };
    /// The acks of one partition, group and lease.
    struct Settled {
        std::vector<std::size_t> acks; ///< places in the call
        Uuid partition_id;
        std::string group, queue, partition;
        bool lease_released = false;
        bool freed = false;                     ///< a retry delay ended before its time
        bool covered = false;                   ///< the lease ended with its whole batch completed
        std::vector<std::size_t> filed;         ///< acks whose message became a dead letter
        std::vector<std::size_t> dropped_items; ///< given up without a dead letter
        std::vector<std::size_t> redelivered_items; ///< completed, but behind one that comes back
        std::int64_t completed = 0;                 ///< messages, including those that no ack names
    };

    Kind kind = Kind::committed;
    std::vector<PushOutcome> pushes;   ///< committed: by segment
    std::vector<Settled> settled;      ///< committed
    std::vector<TimerVerdict> timers;  ///< committed: by op; absent and too_late roll nothing back
    std::vector<Repeat> repeats;       ///< duplicate
    std::vector<OtherForm> forms;      ///< form
    std::vector<Rejection> rejections; ///< rejected
    std::vector<std::string> lost_leases; ///< rejected: required and not live
    std::vector<Wanted> wanted;           ///< letters: also those that were brought
    KvOutcome kv{};                       ///< committed, kv_conflict
    std::vector<broker::CursorChange>
        moved{}; ///< committed: where positions may have made messages available
};

/// @thread any. Every error is a value; no call throws. After an error without an SQLSTATE the
/// transaction may have committed; after one with it, it has not.
class TransactionStore {
public:
    virtual ~TransactionStore() = default;
    /// log_transaction_v1. In the lane of pushes, or of acks when nothing but acks is in it.
    virtual void transact(SteadyTime deadline, TransactionCall call,
                          Done<TransactionOutcome> done) = 0;
};

} // namespace queen
