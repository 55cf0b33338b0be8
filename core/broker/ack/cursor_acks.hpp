// What ack requests and transactions have in common: acks apply to one cursor under one lease.
#pragma once
#include "broker/ack/ack_item.hpp"
#include "broker/ack/ack_registry.hpp"
#include "broker/claims/completion.hpp"
#include "broker/long_polling/announce.hpp"
#include "metrics/activity.hpp"
#include "store/arguments.hpp"

#include <span>
#include <vector>

namespace queen::broker {

/// A cursor and the lease under which it is changed, as arguments of a statement.
struct LeasedCursor {
    store::Tenant tenant;
    Uuid partition_id;
    store::Text group;
    store::Text lease; ///< empty for none

    AckRegistry::Key key() const { return {tenant.text, partition_id, group}; }
};

struct LocatedCompletion {
    Completion completion;
    std::optional<std::size_t> shared_queue; ///< see AckRegistry::Origin
    bool late;                               ///< the lease may have expired
};

/// It refers to an AckItem and its hash.
struct AckArgument {
    std::int32_t n; ///< of its set
    store::Tenant tenant;
    Uuid partition_id;
    store::Text consumer_group, lease;
    std::optional<store::Bytea> hash;
    std::optional<Offset> offset;
    store::Text status, error;
    std::optional<std::int32_t> delay_ms;
    std::optional<store::Bytea> result;
    bool encrypted, redriven;
    std::optional<std::int32_t> retry_limit;
    std::optional<store::Text> task, error_type;
    QUEEN_SQL_ROW(ack_v2, n, tenant, partition_id, consumer_group, lease, hash, offset, status,
                  error, delay_ms, result, encrypted, redriven, retry_limit, task, error_type)
};

AckArgument ack_argument(std::size_t set, const LeasedCursor& cursor, const AckItem& item,
                         const TxnHash& hash);

/// The acks of a request that share a cursor and a lease. They succeed or fail together.
struct CursorAcks {
    LeasedCursor cursor;
    std::vector<std::size_t> positions; ///< in the request
    std::vector<const AckItem*> items;
    std::vector<TxnHash> hashes;

    /// The messages that the acks complete, if the registry knows them. @param registry may be null
    std::optional<LocatedCompletion> locate(AckRegistry* registry) const;
    /// The sum of the durations that the acks state, if all do.
    std::optional<Nanoseconds> duration() const;
};
inline std::string_view tenant_of(const CursorAcks* acks) {
    return acks->cursor.tenant.text;
}

/// Groups the acks of one tenant by cursor and lease, in the order of their first items.
class AckGrouper {
public:
    /// Keeps a reference to the item, and the views of the cursor.
    void add(const LeasedCursor& cursor, std::size_t position, const AckItem& item);
    std::vector<CursorAcks> finish() && { return std::move(sets_); }

private:
    std::vector<CursorAcks> sets_;
    std::map<std::tuple<Uuid, std::string_view, std::string_view>, std::size_t> index_;
};

/// Reports committed acks to the candidate sources, the parked pops and the registry.
/// @param registry may be null
void announce_effect(Announcer& announcer, AckRegistry* registry, const LeasedCursor& cursor,
                     const AckEffect& effect, const CursorAcks* acks = nullptr);
/// The two halves of announce_effect() for a completion; see ConsumerBatches::OnCompleted.
void announce_completion(Announcer& announcer, const Completion& completion,
                         const AckEffect& effect);
void announce_release(Announcer& announcer, AckRegistry* registry, const LeasedCursor& cursor,
                      const AckEffect& effect);

/// Counts the acks of one queue.
struct AckTally {
    metrics::QueueFigures messages;
    metrics::RequestCounts requests;
    std::uint64_t dropped = 0;
    /// Not among the queue's failures: a nack ends the lease of the ordered messages behind it.
    std::uint64_t rejected_releases = 0;
    /// The tasks whose jobs wait for other code, each with the reason.
    std::set<std::pair<std::string_view, metrics::QueueEvent::Kind>> postponed_tasks;
    metrics::TaskBatch tasks, groups;
    std::int64_t completing_acks = 0; ///< since the last effect

    /// Completed messages are counted by add_effect(), because one ack can complete many and a
    /// resent one completes none.
    void add(AckStatus status, bool accepted);
    /// Counts an accepted ack for its task and its group. Both arguments must outlive the tally.
    void add_attempt(std::string_view group, const AckItem& item, bool dead_letter,
                     bool is_dropped);
    /// Call it after add_attempt() for the acks that had this effect.
    void add_effect(std::string_view group, const AckEffect& effect);
    /// @param queue empty if it is unknown; the acks then count only for the process
    void record(metrics::Activity& activity, std::string_view tenant, std::string_view queue) const;
};

} // namespace queen::broker
