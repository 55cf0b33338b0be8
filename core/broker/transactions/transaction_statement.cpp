#include "broker/transactions/transaction_statement.hpp"

#include "base/json/json.hpp"
#include "base/text/text.hpp"
#include "broker/kv/kv_arguments.hpp"
#include "broker/push/append.hpp"
#include "broker/timers/timer_arguments.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using namespace store;
using json::Value;

/// $1 to $23 of both statements.
struct Messages {
    Tenant tenant;
    std::vector<SegmentArguments> segments;
    std::vector<std::int32_t> counts;
    std::span<const FailedMessage> failed;
    bool final;
};
#define QUEEN_TRANSACTION_WITH(arguments)                                                          \
    "queen.log_transaction_v1(p_tenant => $1, p_queues => $2, p_partitions => $3, "                \
    "p_hashes => $4, p_verified => $5, p_blobs => $6, p_vouch_pids => $7, p_vouch_from => $8, "    \
    "p_vouch_upto => $9, p_vouch_at => $10, p_encrypted => $11, p_suspects => $12, "               \
    "p_counts => $13, p_letter_pids => $14, p_letter_offsets => $15, p_letter_ids => $16, "        \
    "p_letter_txns => $17, p_letter_traces => $18, p_letter_producers => $19, "                    \
    "p_letter_payloads => $20, p_letter_encrypted => $21, p_letter_times => $22, "                 \
    "p_last => $23, " arguments ")"

struct AckArguments {
    Uuid partition_id;
    Text group, lease;
    std::optional<Bytea> hash;
    Text status, error;
    std::optional<Offset> offset;
};
/// $24 to $31.
struct AcksAndLeases {
    std::vector<AckArguments> acks;
    std::span<const std::string> required_leases;
};
/// $32 to $46. The functions for keys and positions are skipped for NULL.
struct OtherOperations {
    std::vector<TimerArguments> timers;
    Text producer;
    std::optional<Jsonb> positions, kv;
    std::vector<std::optional<std::int32_t>> ack_delays;
    std::optional<Jsonb> timer_schedules;
};
struct TransactionRow {
    std::string result; ///< JSON
    std::vector<std::string> kv;
};

constexpr const char* kTransactionText = "select t, queen.kv_apply_v1($1, $44) from " //
    QUEEN_TRANSACTION_WITH(
        "p_ack_pids => $24, p_ack_groups => $25, p_ack_workers => $26, p_ack_hashes => $27, "
        "p_ack_statuses => $28, p_ack_errors => $29, p_ack_offsets => $30, p_leases => $31, "
        "p_timer_kinds => $32, p_timer_queues => $33, p_timer_keys => $34, p_timer_txns => $35, "
        "p_timer_partitions => $36, p_timer_delays => $37, p_timer_ids => $38, "
        "p_timer_payloads => $39, p_timer_zstd => $40, p_timer_encrypted => $41, "
        "p_timer_producer => $42, p_positions => $43, p_ack_delays => $45, "
        "p_timer_schedules => $46") " t" QUEEN_REPLICATED;
/// The metrics count the attempts that supply dead letters under a name of their own.
const Query<TransactionRow(Messages, AcksAndLeases, OtherOperations)> //
    kTransaction{"transaction", kTransactionText},
    kTransactionWithDeadLetters{"transaction_letters", kTransactionText};

struct StateUpsert {
    Text key, value;
    std::optional<std::int64_t> window_end;
};
/// $24 to $37, in the order of stream_cycle_v1. Without an ack, its fields are NULL.
struct CycleArguments {
    Uuid query_id, partition_id;
    std::vector<StateUpsert> upserts{};
    std::vector<Text> deletes{};
    Text group;
    std::optional<Text> lease{};
    std::optional<Bytea> hash{};
    std::optional<Text> status{}, error{};
    std::int32_t count;
    bool release;
    std::optional<Offset> offset{};
};
struct CycleRow {
    std::optional<std::string> rejection;
    bool skipped;
    std::optional<std::string> source_queue;
    std::optional<std::size_t> acked;
    std::optional<std::string> result; ///< JSON
};

const Query<CycleRow(Messages, CycleArguments)> kCycle{
    "stream_cycle",
    "select c.error, c.skipped is true, c.queue, c.acked, r.t "
    "from queen.stream_cycle_v1($1, $24, $25, $26, $27, $28, $29, $30, $31, $32, $33, $34, $35, "
    "$36, cardinality($2) > 0, $37) c left join lateral (select " //
    QUEEN_TRANSACTION_WITH(
        "p_ack_pids => c.pids, p_ack_groups => c.groups, "
        "p_ack_workers => c.workers, p_ack_hashes => c.hashes, "
        "p_ack_statuses => c.statuses, p_ack_errors => c.reasons, "
        "p_leases => '{}'") " t where c.error is null) r on true" QUEEN_REPLICATED};

std::optional<Jsonb> unless_empty(const std::string& json) {
    return json.empty() ? std::nullopt : std::optional<Jsonb>(json);
}

std::string encode_positions(const std::vector<PositionOp>& ops) {
    std::string text;
    json::Writer out(text);
    out.begin_array();
    for (const PositionOp& op : ops) {
        out.begin_object().key("queue").string(op.queue).key("part").string(op.partition);
        out.key("grp").string(op.group).key("mode").string(op.mode);
        if (op.offset) {
            out.key("next_offset").integer(*op.offset);
        }
        if (op.metadata) {
            out.key("metadata").string(*op.metadata);
        }
        out.end_object();
    }
    out.end_array();
    return text;
}

Bound<TransactionRow> bind_transaction(const PreparedTransaction& transaction,
                                       const Messages& messages, bool dead_letters) {
    const TransactionRequest& request = transaction.request;
    AcksAndLeases acks{{}, request.required_leases};
    std::vector<TxnHash> hashes(request.acks.size());
    std::vector<std::optional<std::int32_t>> delays;
    for (std::size_t i = 0; i < request.acks.size(); ++i) {
        const auto& [item, group] = request.acks[i];
        hashes[i] = item.hash();
        delays.push_back(item.delay_ms());
        acks.acks.push_back({transaction.ack_partitions[i], group, item.lease_id, hashes[i].view(),
                             name_of(item.status), item.error, item.offset});
    }
    const auto positions = request.positions.empty() ? "" : encode_positions(request.positions);
    const auto kv = request.kv.empty() ? "" : encode_ops(request.kv);
    return (dead_letters ? kTransactionWithDeadLetters : kTransaction)(
        messages, acks,
        {timer_arguments(request.timers), request.producer_sub, unless_empty(positions),
         unless_empty(kv), std::move(delays), timer_schedules(request.timers)});
}

Bound<CycleRow> bind_cycle(const TransactionRequest& request, const Messages& messages) {
    const StreamCycle& cycle = *request.cycle;
    CycleArguments arguments{.query_id = cycle.query_id,
                             .partition_id = cycle.partition_id,
                             .group = cycle.group,
                             .count = cycle.ack_count,
                             .release = cycle.release_lease};
    for (const auto& [key, value] : cycle.changes) {
        if (value) {
            arguments.upserts.push_back({key, value->json, value->window_end});
        } else {
            arguments.deletes.emplace_back(key);
        }
    }
    TxnHash hash;
    if (!request.acks.empty()) {
        const AckItem& item = request.acks.front().item;
        hash = item.hash();
        arguments.lease = item.lease_id;
        arguments.hash = hash.view();
        arguments.status = name_of(item.status);
        arguments.error = item.error;
        arguments.offset = item.offset;
    }
    return kCycle(messages, arguments);
}

template <class Read>
auto read_each(Value array, Read read) {
    std::vector<decltype(read(array))> all;
    for (std::size_t i = 0; i < array.size(); ++i) {
        all.push_back(read(array.at(i)));
    }
    return all;
}

std::int64_t integer(Value value) {
    return value.integer().value_or(0);
}
bool flag(Value value) {
    return value.boolean().value_or(false);
}
Uuid uuid(Value value) {
    return parse_uuid(value.string()).value_or(Uuid{});
}
std::vector<std::size_t> positions(Value array) {
    return read_each(array, [](Value value) { return static_cast<std::size_t>(integer(value)); });
}

PushOutcome read_push(Value push) {
    return {.partition_id = uuid(push["partitionId"]),
            .base = Offset{integer(push["baseOffset"])},
            .created_at = parse_time(push["createdAt"].string()).value_or(WallTime{}),
            .window = std::chrono::seconds{integer(push["window"])},
            .update = {.trusted = flag(push["trusted"]),
                       .tip = Offset{push["tip"].integer().value_or(-1)},
                       .tip_at = parse_time(push["after"].string()).value_or(WallTime{}),
                       .above = from_hex(push["above"].string()).value_or(""),
                       .below = from_hex(push["below"].string()).value_or("")}};
}

AppliedAcks read_acks(Value acks) {
    return {.partition_id = uuid(acks["partitionId"]),
            .group = std::string(acks["group"].string()),
            .effect = {.queue = std::string(acks["queue"].string()),
                       .partition = std::string(acks["partition"].string()),
                       .completed = integer(acks["completed"]),
                       .released = flag(acks["leaseReleased"]),
                       .covered = flag(acks["covered"]),
                       .freed = flag(acks["freed"])},
            .positions = positions(acks["items"]),
            .filed = positions(acks["filed"]),
            .dropped = positions(acks["droppedItems"]),
            .redelivered = positions(acks["redeliveredItems"])};
}

CursorChange read_moved(Value moved) {
    CursorChange change;
    change.tenant = moved["tenant"].string();
    change.queue = moved["queue"].string();
    change.group = moved["grp"].string();
    change.delayed = flag(moved["waits"]);
    change.partition_id = uuid(moved["pid"]);
    if (change.partition_id.known()) {
        change.partition.emplace(moved["part"].string());
    }
    return change;
}

/// Reads the result of log_transaction_v1, and reports the stored segments to the writer.
Result<CommittedTransaction> read_committed(std::string_view text, const SegmentWriter& writer,
                                            std::span<const PushSegment> segments,
                                            std::size_t timers) {
    const auto document = json::Document::parse(text);
    const Value root = document ? document->root() : Value();
    auto verdicts = read_timer_verdicts(root, timers);
    if (!document || !verdicts || root["pushes"].size() != segments.size()) {
        return fail(Errc::internal, "log_transaction_v1 returned an invalid result");
    }
    CommittedTransaction committed{.acks = read_each(root["acks"], read_acks),
                                   .timers = std::move(*verdicts),
                                   .moved = read_each(root["moved"], read_moved)};
    for (std::size_t i = 0; i < segments.size(); ++i) {
        const PushOutcome outcome = read_push(root["pushes"].at(i));
        writer.stored(segments[i], outcome);
        committed.pushes.push_back({outcome.partition_id, outcome.base, outcome.created_at});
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
    const Messages messages{request.tenant, segment_arguments(segments), segment_counts(segments),
                            failed.messages(), failed.final()};
    if (!request.cycle) {
        auto statement = bind_transaction(transaction, messages, failed.needed());
        QUEEN_TRY(auto row, database.run(scheduled(std::move(statement), transaction, failed)));
        QUEEN_TRY(auto committed,
                  read_committed(row.result, writer, segments, request.timers.size()));
        committed.kv = std::move(row.kv);
        co_return committed;
    }
    QUEEN_TRY(const auto row,
              database.run(scheduled(bind_cycle(request, messages), transaction, failed)));
    if (row.rejection) {
        co_return fail(Errc::conflict, *row.rejection,
                       std::string(row.skipped ? kCycleSkipped : kCycleRejected));
    }
    QUEEN_TRY(auto committed, read_committed(row.result.value_or(""), writer, segments, 0));
    attribute_to_cycle(row, committed);
    co_return committed;
}

} // namespace queen::broker
