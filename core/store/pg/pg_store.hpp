#pragma once
#include "base/permits.hpp"
#include "ports/store.hpp"
#include "store/pg/asker.hpp"

namespace queen::store {

template <class Kind>
class CallbackBatcher;
struct ListClaims;
struct PinnedClaims;
struct BatchAcks;
struct SegmentReads;
struct ReseedPages;
class SegmentSplitter;

/// The Store port on PostgreSQL: prepared statements, run by the executor in the lane
/// that its cause belongs to. Answers are decoded after the session was given back. Reads are run
/// again, once, when their link broke under them.
///
/// Concurrent claims, acks of whole batches, segment reads and reseeds share statements (see
/// CallbackBatcher).
class PgStore final : public Store {
public:
    /// @param max_batches upper bound of each adaptive limit on concurrent batches
    /// @param splitter null: stored segments stay as they are
    explicit PgStore(Asker asker, std::size_t max_batches = Permits::kMinLimit,
                     const Clock& clock = SystemClock::instance(),
                     std::shared_ptr<SegmentSplitter> splitter = {});

    struct BatchStats {
        std::string_view statement;
        Lane lane;
        Permits::Stats permits;
    };
    std::vector<BatchStats> batches() const;

    void push(Deadline, std::vector<PushSegment>, AppendMode,
              Done<std::vector<PushOutcome>>) override;
    void segment_at(Deadline, Uuid partition_id, Offset,
                    Done<std::optional<StoredSegment>>) override;
    void pop_list(Deadline, PopArgs, std::vector<std::string> partitions, Done<PopResult>) override;
    void pop_wildcard(Deadline, PopArgs, Done<PopResult>) override;
    void pop_specific(Deadline, PopArgs, std::string partition, Done<PopResult>) override;
    void pop_discover(Deadline, PopArgs, std::string ns, std::string task,
                      Done<PopResult>) override;
    void subscribe(Deadline, PendingQuery scope, std::string mode, std::optional<bool> conflate,
                   Done<void>) override;
    void audit(Deadline, std::vector<AuditQuery>, Done<std::vector<AuditPage>>) override;
    void has_pending(Deadline, PendingQuery, Done<bool>) override;
    void release_undelivered(Deadline, std::vector<Uuid> partitions, std::string group,
                             std::string worker, Done<std::vector<bool>>) override;
    void ack_by_hash(Deadline, HashAcks, Done<HashAckOutcome>) override;
    void ack_positions(Deadline, std::string tenant, std::vector<PositionAck>,
                       Done<std::vector<PositionAckOutcome>>) override;
    void renew_lease(Deadline, std::string tenant, std::string worker, std::chrono::seconds,
                     Done<RenewOutcome>) override;
    void reseed_page(Deadline, ReseedQuery, Done<ReseedPage>) override;

private:
    Done<PopResult> reporting_segments(Done<PopResult> done) const;

    const Asker asker_;
    const std::shared_ptr<SegmentSplitter> splitter_;
    const std::shared_ptr<CallbackBatcher<ListClaims>> list_claims_;
    const std::shared_ptr<CallbackBatcher<PinnedClaims>> pinned_claims_;
    const std::shared_ptr<CallbackBatcher<BatchAcks>> acks_;
    const std::shared_ptr<CallbackBatcher<SegmentReads>> segment_reads_;
    const std::shared_ptr<CallbackBatcher<ReseedPages>> reseed_pages_;
};

} // namespace queen::store
