#include "store/pg/pg_transaction_store.hpp"

#include "base/json.hpp"
#include "base/text.hpp"
#include "store/pg/answers.hpp"
#include "store/pg/growth.hpp"
#include "store/pg/push_arrays.hpp"
#include "store/pool/statements.hpp"

#include <memory>

namespace queen::store {
namespace {

namespace sql = statements;

using json::Value;
using Settled = TransactionOutcome::Settled;

// What sql/functions/transactions/transaction.sql raises.
constexpr std::string_view kDuplicateState = "23505";
constexpr std::string_view kDuplicateText = "QDUP";
constexpr std::string_view kFormState = "QFRM0";
constexpr std::string_view kRejectedState = "QTXN0";
constexpr std::string_view kLettersState = "QDLQ0";

void add_kv(Parameters& parameters, const std::vector<KvOp>& ops) {
    if (ops.empty()) {
        parameters.null(oid::kJsonb); // the server then skips the strict function
    } else {
        parameters.jsonb(broker::encode_ops(ops));
    }
}

void add_positions(Parameters& parameters, const std::vector<PositionOp>& ops) {
    if (ops.empty()) {
        parameters.null(oid::kJsonb);
        return;
    }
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
    parameters.jsonb(text);
}

std::vector<broker::CursorChange> read_moved(std::string_view json) {
    const auto parsed = json::Document::parse(json);
    const Value list = parsed ? parsed->root()["moved"] : Value();
    std::vector<broker::CursorChange> moved(list.size());
    for (std::size_t i = 0; i < moved.size(); ++i) {
        const Value element = list.at(i);
        moved[i].tenant = element["tenant"].string();
        moved[i].queue = element["queue"].string();
        moved[i].group = element["grp"].string();
        moved[i].delayed = element["waits"].boolean().value_or(true);
        if (const auto id = parse_uuid(element["pid"].string())) {
            moved[i].partition.emplace(element["part"].string());
            moved[i].partition_id = *id;
        }
    }
    return moved;
}

Result<Rows> run_transaction(Session& session, const TransactionCall& call) {
    const auto tenant = tenant_id(call.tenant);
    if (!tenant) {
        return fail(tenant.error());
    }
    const auto arrays = PushArrays::of(call.segments);
    if (!arrays) {
        return fail(arrays.error());
    }
    std::vector<Uuid> partitions;
    std::vector<std::string_view> groups, workers, hashes, statuses, reasons;
    std::vector<std::int64_t> offsets;
    for (const TransactionAck& ack : call.acks) {
        partitions.push_back(ack.partition_id);
        groups.push_back(ack.group);
        workers.push_back(ack.lease_id);
        hashes.push_back(ack.hash.view());
        statuses.push_back(status_text(ack.status));
        reasons.push_back(ack.reason);
        offsets.push_back(ack.offset.value_or(Offset{-1}).value());
    }
    const auto timers = broker::timer_arguments(call.timers);
    const std::vector<std::string_view> leases(call.required_leases.begin(),
                                               call.required_leases.end());
    Parameters parameters;
    parameters.adds(growth_of(call)).uuid(*tenant);
    arrays->add_segments(parameters);
    arrays->add_ranges(parameters);
    parameters.uuid_array(partitions).text_array(groups).text_array(workers);
    parameters.bytea_array(hashes).text_array(statuses).text_array(reasons).text_array(leases);
    if (call.letters.empty() && !call.no_further_letters) {
        arrays->add_forms(parameters);
        add_argument(parameters, timers);
        parameters.text(call.producer_sub);
        arrays->add_suspects(parameters);
        add_kv(parameters, call.kv);
        add_positions(parameters, call.positions);
        return session.run(sql::kTransaction, parameters.int8_array(offsets));
    }
    std::vector<Uuid> of;
    LetterArrays letters;
    for (const PartitionLetters& partition : call.letters) {
        of.resize(of.size() + partition.letters.size(), partition.partition_id);
        for (const Letter& letter : partition.letters) {
            letters.add(letter);
        }
    }
    parameters.uuid_array(of);
    letters.add_to(parameters);
    parameters.boolean(call.no_further_letters);
    arrays->add_forms(parameters);
    add_argument(parameters, timers);
    parameters.text(call.producer_sub);
    arrays->add_suspects(parameters);
    add_kv(parameters, call.kv);
    add_positions(parameters, call.positions);
    return session.run(sql::kTransactionLetters, parameters.int8_array(offsets));
}

Result<TransactionOutcome> decode(const Rows& rows, std::size_t segments, std::size_t timers) {
    Row row(rows, 0);
    const std::string_view pushes = row.text(0);
    const std::string_view acks = row.text(1);
    const std::string_view rest = row.text(2);
    const auto kv = row.null(3) ? std::vector<std::string_view>() : row.text_array(3);
    if (auto status = row.status(); !status) {
        return fail(std::move(status.error()));
    }
    TransactionOutcome outcome;
    auto pushed = read_push(pushes, segments);
    if (!pushed) {
        return fail(std::move(pushed.error()));
    }
    outcome.pushes = std::move(*pushed);
    auto settled = read_settled(acks);
    if (!settled) {
        return fail(std::move(settled.error()));
    }
    outcome.settled = std::move(*settled);
    auto verdicts = read_timers(rest, timers);
    if (!verdicts) {
        return fail(std::move(verdicts.error()));
    }
    outcome.timers = std::move(*verdicts);
    outcome.moved = read_moved(rest);
    outcome.kv.results.assign(kv.begin(), kv.end());
    return outcome;
}

std::size_t place(Value value, bool& fits) {
    const auto number = value.integer();
    fits = fits && number && *number >= 0;
    return static_cast<std::size_t>(number.value_or(0));
}

TransactionOutcome::Wanted wanted_of(Value element, bool& fits) {
    TransactionOutcome::Wanted wanted;
    const auto id = parse_uuid(element["partitionId"].string());
    fits = fits && id && element["offsets"].size() > 0;
    wanted.partition_id = id.value_or(Uuid{});
    for (std::size_t i = 0; i < element["offsets"].size(); ++i) {
        const auto offset = place(element["offsets"].at(i), fits);
        wanted.offsets.emplace_back(static_cast<std::int64_t>(offset));
    }
    return wanted;
}

std::vector<std::size_t> places(Value list, bool& fits) {
    std::vector<std::size_t> all;
    for (std::size_t i = 0; i < list.size(); ++i) {
        all.push_back(place(list.at(i), fits));
    }
    return all;
}

TransactionOutcome::Rejection rejection_of(Value element, bool& fits) {
    using Refusal = TransactionOutcome::Refusal;
    TransactionOutcome::Rejection rejection;
    rejection.ack = place(element["n"], fits);
    const auto word = element["error"].string();
    fits = fits && !word.empty();
    if (word == "unresolved") {
        rejection.refusal = Refusal::unresolved;
    } else if (word == "stale") {
        rejection.refusal = Refusal::stale;
    } else if (word == "noop") {
        rejection.refusal = Refusal::committed;
    } else if (word == "mismatch") {
        rejection.refusal = Refusal::mismatched;
    } else if (word == "undelivered") {
        rejection.refusal = Refusal::undelivered;
    } else if (word == "dlq") {
        rejection.refusal = Refusal::no_letter;
    } else {
        rejection.error = word;
    }
    return rejection;
}

} // namespace

Result<TransactionOutcome> read_refusal(Error error) {
    if (auto kv = broker::read_kv_conflict(error)) {
        TransactionOutcome outcome;
        outcome.kind = TransactionOutcome::Kind::kv_conflict;
        outcome.kv = std::move(*kv);
        return outcome;
    }
    const bool duplicate =
        error.sqlstate == kDuplicateState && error.message.starts_with(kDuplicateText);
    const bool rejected = error.sqlstate == kRejectedState;
    const bool letters = error.sqlstate == kLettersState;
    const bool form = error.sqlstate == kFormState;
    if (!duplicate && !rejected && !letters && !form) {
        return fail(std::move(error));
    }
    // The session adds the detail in parentheses behind the text, which has none itself.
    const auto open = error.message.find('(');
    const auto detail = open == std::string::npos || !error.message.ends_with(')')
                            ? std::string()
                            : error.message.substr(open + 1, error.message.size() - open - 2);
    const auto parsed = json::Document::parse(detail);
    const Value list = parsed ? parsed->root() : Value();
    bool fits = list.is(json::Kind::array) && list.size() > 0;
    TransactionOutcome outcome;
    outcome.kind = duplicate ? TransactionOutcome::Kind::duplicate
                   : form    ? TransactionOutcome::Kind::form
                   : letters ? TransactionOutcome::Kind::letters
                             : TransactionOutcome::Kind::rejected;
    for (std::size_t i = 0; i < list.size(); ++i) {
        const Value element = list.at(i);
        if (duplicate) {
            const auto segment = place(element["s"], fits);
            const auto frame = place(element["i"], fits);
            const auto first = static_cast<std::int64_t>(place(element["off"], fits));
            outcome.repeats.push_back({segment, frame, Offset{first}});
        } else if (form) {
            const auto segment = place(element["s"], fits);
            const auto encrypted = element["encrypted"].boolean();
            fits = fits && encrypted;
            outcome.forms.push_back({segment, encrypted.value_or(false)});
        } else if (letters) {
            outcome.wanted.push_back(wanted_of(element, fits));
        } else if (element["lease"].is(json::Kind::string)) {
            outcome.lost_leases.emplace_back(element["lease"].string());
        } else {
            outcome.rejections.push_back(rejection_of(element, fits));
        }
    }
    if (!fits) {
        return fail(Errc::internal, "log_transaction_v1: its refusal cannot be read",
                    error.sqlstate);
    }
    return outcome;
}

Result<std::vector<TimerVerdict>> read_timers(std::string_view json, std::size_t ops) {
    const auto parsed = json::Document::parse(json);
    const Value root = parsed ? parsed->root() : Value();
    return broker::read_timer_verdicts(root, ops);
}

Result<std::vector<Settled>> read_settled(std::string_view json) {
    const auto parsed = json::Document::parse(json);
    const Value list = parsed ? parsed->root() : Value();
    bool fits = list.is(json::Kind::array);
    std::vector<Settled> all;
    for (std::size_t i = 0; i < list.size(); ++i) {
        const Value element = list.at(i);
        Settled settled;
        const auto id = parse_uuid(element["partitionId"].string());
        const auto released = element["leaseReleased"].boolean();
        const auto covered = element["covered"].boolean();
        const auto freed = element["freed"].boolean();
        fits = fits && id && released && covered && freed &&
               element["queue"].is(json::Kind::string) &&
               element["partition"].is(json::Kind::string) &&
               element["group"].is(json::Kind::string) && element["items"].is(json::Kind::array) &&
               element["filed"].is(json::Kind::array);
        settled.partition_id = id.value_or(Uuid{});
        settled.group = element["group"].string();
        settled.queue = element["queue"].string();
        settled.partition = element["partition"].string();
        settled.lease_released = released.value_or(false);
        settled.covered = covered.value_or(false);
        settled.freed = freed.value_or(false);
        settled.completed = element["completed"].integer().value_or(0);
        settled.acks = places(element["items"], fits);
        settled.filed = places(element["filed"], fits);
        settled.dropped_items = places(element["droppedItems"], fits);
        settled.redelivered_items = places(element["redeliveredItems"], fits);
        all.push_back(std::move(settled));
    }
    if (!fits) {
        return fail(Errc::internal, "log_transaction_v1: its acks cannot be read");
    }
    return all;
}

void PgTransactionStore::transact(SteadyTime deadline, TransactionCall call,
                                  Done<TransactionOutcome> done) {
    Flow flow{call.segments.empty() && call.timers.empty() ? Lane::ack : Lane::push, call.tenant};
    const auto segments = call.segments.size();
    const auto timers = call.timers.size();
    asker_.ask<TransactionOutcome>(
        std::move(flow), deadline,
        [call = std::move(call)](Session& session) {
            auto rows = run_transaction(session, call);
            // These tell a client that its earlier attempt committed. They roll back, so a
            // second statement has to wait for the standby.
            if (!rows && (rows.error().sqlstate == kDuplicateState ||
                          rows.error().sqlstate == kRejectedState ||
                          rows.error().sqlstate == broker::kKvConflictState)) {
                if (auto replicated = session.run(statements::kAwaitReplication, {}); !replicated) {
                    return replicated;
                }
            }
            return rows;
        },
        [segments, timers](const Rows& rows) { return decode(rows, segments, timers); },
        [done = std::move(done)](Result<TransactionOutcome> outcome) {
            done(outcome ? std::move(outcome) : read_refusal(std::move(outcome.error())));
        });
}

} // namespace queen::store
