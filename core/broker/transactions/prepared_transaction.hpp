// What the two ways of committing a transaction take and return.
#pragma once
#include "broker/ack/cursor_acks.hpp"
#include "broker/groups/cursor_changes.hpp"
#include "broker/push/dedup_cache.hpp"
#include "broker/push/encryption.hpp"
#include "broker/transactions/transaction_request.hpp"
#include "store/query.hpp"

namespace queen::broker {

struct PreparedTransaction {
    const TransactionRequest& request;
    PushLayout layout{};
    std::vector<SegmentForm> forms{};   ///< for each group of the layout
    std::vector<Uuid> ack_partitions{}; ///< for each ack

    SegmentPacker::Part part(std::size_t group) const {
        return {layout.groups[group], request.pushes, layout};
    }
    /// Whether it stores messages or stream state.
    bool stores() const;
};

/// The committed acks of one cursor and lease. Positions refer to the request's acks.
struct AppliedAcks {
    Uuid partition_id;
    std::string group;
    AckEffect effect;
    std::string lease{}; ///< empty if it is not known
    std::vector<std::size_t> positions{}, filed{}, dropped{}, redelivered{};
};

/// Where the first of a transaction's messages for one partition was stored.
struct AppendedPushes {
    Uuid partition_id{};
    Offset first{-1};
    WallTime created_at{};
};

struct CommittedTransaction {
    std::vector<AppendedPushes> pushes{}; ///< for each group of the layout
    std::vector<AppliedAcks> acks{};
    std::vector<TimerVerdict> timers{};
    std::vector<std::string> kv{};
    std::vector<CursorChange> moved{};
    TransactionResult::Cycle cycle{};
};

/// Packs segments, and keeps the dedup cache in step with them.
class SegmentWriter {
public:
    /// @param dedup may be null
    SegmentWriter(SegmentPacker packer, DedupCache* dedup) : packer_(packer), dedup_(dedup) {}

    /// A segment must be packed again for each attempt, because its verified range gets old.
    PushSegment pack(const std::string& tenant, std::span<const SegmentPacker::Part> parts,
                     bool encrypted) const;
    /// Call it only after the commit.
    void stored(const PushSegment& segment, const PushOutcome& outcome) const;

private:
    const SegmentPacker packer_;
    DedupCache* const dedup_;
};

} // namespace queen::broker
