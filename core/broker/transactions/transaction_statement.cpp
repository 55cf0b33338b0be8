#include "broker/transactions/transaction_statement.hpp"

#include "broker/kv/kv_arguments.hpp"
#include "broker/push/append.hpp"
#include "broker/timers/timer_arguments.hpp"
#include "broker/transactions/cycle_arguments.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using namespace store;

/// $1 to $4 of both statements.
struct Messages {
    Tenant tenant;
    std::vector<SegmentArgument> segments;
    std::span<const FailedMessage> failed;
    bool final;
};

struct PositionArgument {
    Text queue, partition, consumer_group;
    std::optional<std::int64_t> next_offset;
    std::optional<Text> metadata;
    Text mode;
    QUEEN_SQL_ROW(position_change, queue, partition, consumer_group, next_offset, metadata, mode)
};

struct AppliedRow {
    Uuid partition_id;
    std::string consumer_group;
    std::vector<std::size_t> positions;
    AckEffect result;
    QUEEN_SQL_ROW(applied_acks, partition_id, consumer_group, positions, result)
};
struct MovedRow {
    std::string queue, consumer_group;
    bool waits;
    std::optional<std::string> partition;
    Uuid partition_id;
    QUEEN_SQL_ROW(moved_cursor, queue, consumer_group, waits, partition, partition_id)
};
/// The result of log_transaction_v3.
struct Applied {
    std::vector<AppendRow> pushes;
    std::vector<AppliedRow> acks;
    std::vector<TimerRow> timers;
    std::vector<MovedRow> moved;
};
struct TransactionRow {
    Applied applied;
    std::vector<std::string> kv;
};
struct CycleRow {
    std::optional<std::string> rejection;
    bool skipped;
    std::optional<std::string> source_queue;
    std::optional<std::size_t> acked;
    Applied applied;
};

/// The function for keys is skipped for NULL.
constexpr const char* kTransactionText =
    "select t.*, queen.kv_apply_v2($1, $9) "
    "from queen.log_transaction_v3($1, $2, $5, $6, $3, $4, $7, $8) t" QUEEN_REPLICATED;
/// The metrics count the attempts that supply dead letters under a name of their own.
const Query<TransactionRow(Messages, std::vector<AckArgument>, std::span<const std::string> leases,
                           std::vector<TimerArgument>, std::vector<PositionArgument>,
                           std::optional<Jsonb> kv)> //
    kTransaction{"transaction", kTransactionText},
    kTransactionWithDeadLetters{"transaction_letters", kTransactionText};

const Query<CycleRow(Messages, CycleArgument, std::vector<StateArgument>,
                     std::optional<AckArgument>)>
    kCycle{"stream_cycle",
           "select c.error, c.skipped is true, c.queue, c.acked, (r.t).* "
           "from queen.stream_cycle_v3($5, $6, $7, cardinality($2::queen.segment_v2[]) > 0) c left "
           "join lateral ("
           "select queen.log_transaction_v3($1, $2, c.acks, '{}', $3, $4, null, null) t "
           "where c.error is null offset 0) r on true" QUEEN_REPLICATED};

Bound<TransactionRow> bind_transaction(const PreparedTransaction& transaction,
                                       const Messages& messages, bool dead_letters) {
    const TransactionRequest& request = transaction.request;
    std::vector<TxnHash> hashes(request.acks.size());
    std::vector<AckArgument> acks;
    for (std::size_t i = 0; i < request.acks.size(); ++i) {
        const auto& [item, group] = request.acks[i];
        hashes[i] = item.hash();
        acks.push_back(
            ack_argument(0, {request.tenant, transaction.ack_partitions[i], group, item.lease_id},
                         item, hashes[i]));
    }
    std::vector<PositionArgument> positions;
    positions.reserve(request.positions.size());
    for (const PositionOp& op : request.positions) {
        positions.push_back({op.queue, op.partition, op.group, op.offset, op.metadata, op.mode});
    }
    const auto kv = request.kv.empty() ? "" : encode_ops(request.kv);
    return (dead_letters ? kTransactionWithDeadLetters : kTransaction)(
        messages, acks, request.required_leases,
        timer_arguments(request.timers, request.producer_sub), positions,
        kv.empty() ? std::nullopt : std::optional<Jsonb>(kv));
}

Bound<CycleRow> bind_cycle(const TransactionRequest& request, const Messages& messages) {
    const StreamCycle& cycle = *request.cycle;
    TxnHash hash;
    std::optional<AckArgument> ack;
    if (!request.acks.empty()) {
        const AckItem& item = request.acks.front().item;
        hash = item.hash();
        ack = ack_argument(0, {request.tenant, cycle.partition_id, cycle.group, item.lease_id},
                           item, hash);
    }
    return kCycle(messages, cycle_argument(request.tenant, cycle), state_arguments(cycle), ack);
}

AppliedAcks read_acks(AppliedRow& row) {
    const auto with = [&](std::string_view outcome) {
        std::vector<std::size_t> positions;
        for (std::size_t i = 0; i < row.positions.size(); ++i) {
            if (row.result.outcomes.at(i) == outcome) {
                positions.push_back(row.positions[i]);
            }
        }
        return positions;
    };
    return {.partition_id = row.partition_id,
            .group = std::move(row.consumer_group),
            .effect = row.result,
            .positions = row.positions,
            .filed = with("filed"),
            .dropped = with("dropped"),
            .redelivered = with("redelivered")};
}

CursorChange read_moved(const std::string& tenant, MovedRow& row) {
    CursorChange change;
    change.tenant = tenant;
    change.queue = std::move(row.queue);
    change.group = std::move(row.consumer_group);
    change.delayed = row.waits;
    change.partition_id = row.partition_id;
    if (change.partition_id.known()) {
        change.partition = std::move(row.partition);
    }
    return change;
}

/// Also reports the stored segments to the writer.
Result<CommittedTransaction> read_committed(Applied& applied, const TransactionRequest& request,
                                            const SegmentWriter& writer,
                                            std::span<const PushSegment> segments) {
    auto verdicts = read_timer_verdicts(applied.timers, request.timers.size());
    if (!verdicts || applied.pushes.size() != segments.size()) {
        return fail(Errc::internal, "log_transaction_v3 returned an invalid result");
    }
    CommittedTransaction committed{.timers = std::move(*verdicts)};
    for (std::size_t i = 0; i < segments.size(); ++i) {
        const PushOutcome outcome = outcome_of(std::move(applied.pushes[i]));
        writer.stored(segments[i], outcome);
        committed.pushes.push_back({outcome.partition_id, outcome.base, outcome.created_at});
    }
    std::ranges::transform(applied.acks, std::back_inserter(committed.acks), read_acks);
    for (MovedRow& moved : applied.moved) {
        committed.moved.push_back(read_moved(request.tenant, moved));
    }
    return committed;
}

/// The database derives many acks from a cycle's only one, and reports their positions.
void attribute_to_cycle(const CycleRow& row, CommittedTransaction& committed) {
    committed.cycle = {row.source_queue.value_or(""), row.acked.value_or(0), false};
    for (AppliedAcks& acks : committed.acks) {
        committed.cycle.lease_released = acks.effect.released;
        acks.positions.assign(committed.cycle.acked, 0);
        for (auto* list : {&acks.filed, &acks.dropped, &acks.redelivered}) {
            std::ranges::fill(*list, 0);
        }
    }
}

template <class Row>
Bound<Row> scheduled(Bound<Row> statement, const PreparedTransaction& transaction,
                     const FailedMessages& failed) {
    const TransactionRequest& request = transaction.request;
    return std::move(statement)
        .in(request.pushes.empty() && request.timers.empty() ? Lane::ack : Lane::push)
        .owned_by(request.tenant)
        .adding(std::max({transaction.stores() ? Growth::data : Growth::none,
                          failed.messages().empty() ? Growth::none : Growth::dead_letters,
                          growth_of(request.timers), growth_of(request.kv)}));
}

} // namespace

Task<Result<CommittedTransaction>> commit_alone(Database& database, const SegmentWriter& writer,
                                                const PreparedTransaction& transaction,
                                                const FailedMessages& failed) {
    const TransactionRequest& request = transaction.request;
    std::vector<PushSegment> segments;
    for (std::size_t i = 0; i < transaction.forms.size(); ++i) {
        const auto part = transaction.part(i);
        segments.push_back(writer.pack(request.tenant, {&part, 1}, transaction.forms[i].encrypted));
    }
    const Messages messages{request.tenant, segment_arguments(segments), failed.messages(),
                            failed.final()};
    if (!request.cycle) {
        auto statement = bind_transaction(transaction, messages, failed.needed());
        QUEEN_TRY(auto row, database.run(scheduled(std::move(statement), transaction, failed)));
        QUEEN_TRY(auto committed, read_committed(row.applied, request, writer, segments));
        committed.kv = std::move(row.kv);
        co_return committed;
    }
    QUEEN_TRY(auto row,
              database.run(scheduled(bind_cycle(request, messages), transaction, failed)));
    if (row.rejection) {
        co_return fail(Errc::conflict, *row.rejection,
                       std::string(row.skipped ? kCycleSkipped : kCycleRejected));
    }
    QUEEN_TRY(auto committed, read_committed(row.applied, request, writer, segments));
    attribute_to_cycle(row, committed);
    co_return committed;
}

} // namespace queen::broker
