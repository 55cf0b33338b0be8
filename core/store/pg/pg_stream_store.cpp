#include "store/pg/pg_stream_store.hpp"

#include "store/pg/answers.hpp"
#include "store/pg/growth.hpp"
#include "store/pg/pg_transaction_store.hpp"
#include "store/pg/push_arrays.hpp"
#include "store/pool/statements.hpp"

#include <algorithm>
#include <limits>

namespace queen::store {
namespace {

const Statement kRegister{
    "stream_register",
    "select * from queen.stream_register_v1($1::uuid, $2, $3, $4, $5, $6)" QUEEN_REPLICATED,
    StatementClass::maintenance};

const Statement kState{"stream_state",
                       "select * from queen.stream_state_v1($1::uuid, $2, $3, $4, $5, $6, $7, $8)"};

const Statement kPartitions{"stream_partitions",
                            "select * from queen.stream_partitions_v1($1::uuid, $2, $3, $4, $5)"};

const Statement kClaim{"stream_claim",
                       "select * from queen.stream_claim_v1($1::uuid, $2, $3, $4, $5)"};

const Statement kCycle{
    "stream_cycle",
    "select c.error, c.queue, c.acked, r.t -> 'pushes', r.t -> 'acks', c.skipped is true "
    "from queen.stream_cycle_v1($1::uuid, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, "
    "    cardinality($15) > 0, $36) c "
    "left join lateral (select queen.log_transaction_v1("
    "    $1::uuid, $15, $16, $17, $18, $19, $20, $21, $22, $23, $24, "
    "    c.pids, c.groups, c.workers, c.hashes, c.statuses, c.reasons, '{}', "
    "    array_fill($3, array[cardinality($25)]), $25, $26, $27, $28, $29, $30, $31, $32, $33, "
    "    p_encrypted => $34, p_suspects => $35) t where c.error is null) r on "
    "true" QUEEN_REPLICATED};

void add_changes(Parameters& parameters, const StreamCycle& cycle) {
    constexpr auto kNoWindow = std::numeric_limits<std::int64_t>::max();
    std::vector<std::string_view> keys, values, deletes;
    std::vector<std::int64_t> window_ends;
    for (const auto& [key, value] : cycle.changes) {
        if (value) {
            keys.push_back(key);
            values.push_back(value->json);
            window_ends.push_back(value->window_end.value_or(kNoWindow));
        } else {
            deletes.push_back(key);
        }
    }
    parameters.text_array(keys).text_array(values).int8_array(window_ends).text_array(deletes);
}

void add_ack(Parameters& parameters, const TransactionCall& call) {
    if (call.acks.empty()) {
        for (const auto type : {oid::kText, oid::kBytea, oid::kText, oid::kText}) {
            parameters.null(type);
        }
        return;
    }
    const TransactionAck& ack = call.acks.front();
    parameters.text(ack.lease_id).bytea(ack.hash.view());
    parameters.text(status_text(ack.status)).text(ack.reason);
}

Result<Rows> run_cycle(Session& session, const StreamCycle& cycle, const TransactionCall& call) {
    const auto segments = PushArrays::of(call.segments);
    if (!segments) {
        return fail(segments.error());
    }
    LetterArrays dead_letters;
    for (const PartitionLetters& partition : call.letters) {
        for (const Letter& letter : partition.letters) {
            dead_letters.add(letter);
        }
    }
    Parameters parameters;
    parameters.text(call.tenant).uuid(cycle.query_id).uuid(cycle.partition_id);
    add_changes(parameters, cycle);
    parameters.text(cycle.group);
    add_ack(parameters, call);
    parameters.int4(cycle.ack_count).boolean(cycle.release_lease);
    segments->add_segments(parameters);
    segments->add_ranges(parameters);
    dead_letters.add_to(parameters);
    parameters.boolean(call.no_further_letters);
    segments->add_forms(parameters);
    segments->add_suspects(parameters);
    add_offset(parameters, call.acks.empty() ? std::nullopt : call.acks.front().offset);
    return session.run(kCycle, parameters.adds(growth_of(cycle, call)));
}

Result<CycleOutcome> decode_cycle(const Rows& rows, std::size_t segments) {
    Row row(rows, 0);
    CycleOutcome outcome;
    if (!row.null(0)) {
        outcome.transaction.kind = TransactionOutcome::Kind::rejected;
        outcome.rejection = row.text(0);
        outcome.skipped = row.boolean(5);
        return checked(row, std::move(outcome));
    }
    outcome.source_queue = row.text(1);
    auto pushes = read_push(row.text(3), segments);
    auto settled = read_settled(row.text(4));
    if (!pushes || !settled) {
        return fail(pushes ? settled.error() : pushes.error());
    }
    // The positions refer to the acks that the database derived from the call's only ack.
    for (auto& batch : *settled) {
        batch.acks.assign(static_cast<std::size_t>(row.integer(2)), 0);
        for (auto* positions : {&batch.filed, &batch.dropped_items, &batch.redelivered_items}) {
            std::ranges::fill(*positions, 0);
        }
    }
    outcome.transaction.pushes = std::move(*pushes);
    outcome.transaction.settled = std::move(*settled);
    return checked(row, std::move(outcome));
}

Result<CycleOutcome> decode_rollback(Error error) {
    return read_refusal(std::move(error)).map([](TransactionOutcome transaction) {
        if (!transaction.rejections.empty()) {
            transaction.rejections.resize(1);
            transaction.rejections.front().ack = 0;
        }
        return CycleOutcome{std::move(transaction), {}, {}};
    });
}

Result<StreamRegistration> decode_registration(const Rows& rows) {
    Row row(rows, 0);
    const StreamRegistration registration{row.uuid(0), row.boolean(1), row.boolean(2),
                                          row.boolean(3)};
    return checked(row, registration);
}

Result<std::string> decode_json(const Rows& rows) {
    return rows.count() == 0 ? fail(Errc::not_found, "query not found") : decode_text(rows);
}

Result<std::string> decode_state(const Rows& rows) {
    if (rows.count() > 0 && Row(rows, 0).null(0)) {
        return fail(Errc::too_large,
                    "the state exceeds limits.answer; select less with keys or key_prefix");
    }
    return decode_json(rows);
}

} // namespace

void PgStreamStore::register_query(SteadyTime deadline, StreamQuery query,
                                   Done<StreamRegistration> done) {
    asker_.ask<StreamRegistration>(
        Lane::admin, deadline,
        [query = std::move(query)](Session& session) {
            Parameters parameters;
            parameters.text(query.tenant).text(query.name).text(query.source_queue);
            parameters.text(query.sink_queue).text(query.config_hash).boolean(query.reset);
            return session.run(kRegister, parameters);
        },
        decode_registration, std::move(done));
}

void PgStreamStore::read_state(SteadyTime deadline, StateFilter filter, Done<std::string> done) {
    asker_.ask<std::string>(
        Lane::pop, deadline,
        [filter = std::move(filter)](Session& session) {
            const std::vector<std::string_view> keys(filter.keys.begin(), filter.keys.end());
            Parameters parameters;
            parameters.text(filter.tenant).uuid(filter.query_id).uuid(filter.partition_id);
            parameters.text_array(keys).text(filter.key_prefix);
            if (filter.ripe_at) {
                parameters.int8(*filter.ripe_at);
            } else {
                parameters.null(oid::kInt8);
            }
            return session.run(kState, parameters.int8(filter.max_bytes).boolean(filter.may_flush));
        },
        decode_state, std::move(done), Repeat::once);
}

void PgStreamStore::list_partitions(SteadyTime deadline, StatePartitions page,
                                    Done<std::string> done) {
    asker_.ask<std::string>(
        Lane::admin, deadline,
        [page = std::move(page)](Session& session) {
            Parameters parameters;
            parameters.text(page.tenant).uuid(page.query_id).uuid(page.after).int4(page.limit);
            return session.run(kPartitions, parameters.int8(page.untouched.count()));
        },
        decode_json, std::move(done), Repeat::once);
}

void PgStreamStore::claim(SteadyTime deadline, StreamClaim claim, Done<std::string> done) {
    asker_.ask<std::string>(
        Lane::pop, deadline,
        [claim = std::move(claim)](Session& session) {
            Parameters parameters;
            parameters.text(claim.tenant).uuid(claim.query_id).uuid_array(claim.partition_ids);
            parameters.text(claim.group).int4(static_cast<std::int32_t>(claim.lease.count()));
            return session.run(kClaim, parameters);
        },
        decode_json, std::move(done));
}

void PgStreamStore::commit(SteadyTime deadline, std::shared_ptr<const StreamCycle> cycle,
                           TransactionCall call, Done<CycleOutcome> done) {
    const auto segments = call.segments.size();
    Flow flow{segments == 0 ? Lane::ack : Lane::push, call.tenant};
    asker_.ask<CycleOutcome>(
        std::move(flow), deadline,
        [cycle = std::move(cycle), call = std::move(call)](Session& session) {
            return run_cycle(session, *cycle, call);
        },
        [segments](const Rows& rows) { return decode_cycle(rows, segments); },
        [done = std::move(done)](Result<CycleOutcome> outcome) {
            done(outcome ? std::move(outcome) : decode_rollback(std::move(outcome.error())));
        });
}

} // namespace queen::store
