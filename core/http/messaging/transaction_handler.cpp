#include "base/json.hpp"
#include "base/text.hpp"
#include "broker/cluster/switches.hpp"
#include "broker/push/transaction.hpp"
#include "broker/timers/timers.hpp"
#include "http/kv/kv_reader.hpp"
#include "http/kv/kv_writer.hpp"
#include "http/messaging/timer_writer.hpp"
#include "http/messaging/transaction_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "model/uuid7.hpp"

namespace queen::http {
namespace {

using Verdict = broker::TransactionResult::Verdict;
using Order = std::vector<TransactionBody::Kind>;

Reply failed(int status, const Uuid& id, std::string_view reason, std::string_view text) {
    std::string body;
    json::Writer writer(body);
    writer.begin_object().key("transactionId").string(to_string(id));
    writer.key("success").boolean(false).key("reason").string(reason);
    writer.key("error").string(text).key("results").begin_array().end_array().end_object();
    return json_reply(std::move(body), status);
}

/// What was never run.
Reply refused(int status, std::string_view reason, std::string_view text) {
    static Uuid7 ids;
    return failed(status, ids.next(), reason, text);
}

/// A body that cannot be run.
Reply refused(const Error& error) {
    const auto rule = rule_for(error.code);
    return refused(rule.status, error.code == Errc::too_large ? "payload_too_large" : rule.code,
                   error.message);
}

/// The same for its timers.
Reply refused(const TimerRefusal& refusal) {
    return refused(refusal.status, refusal.status == 400 ? "bad_request" : refusal.error,
                   "timers: " + refusal.detail + " (" + refusal.reason + ")");
}

/// Gives a temporary database failure status 503 and Retry-After, and keeps its body.
Reply with_retry_status(Reply reply, const Error& error) {
    Reply retry = error_reply(error);
    if (retry.status != 503) {
        return reply;
    }
    retry.body = std::move(reply.body);
    return retry;
}

/// What an answer names after the request moved on.
struct Names {
    Order order;
    std::vector<std::string> queues, ack_ids;
    std::vector<TimerOp> timers;
    std::size_t positions = 0;
};

void write_kv(json::Writer& writer, std::size_t first, const KvOutcome& outcome) {
    for (std::size_t i = 0; i < outcome.results.size(); ++i) {
        writer.begin_object().key("index").integer(static_cast<std::int64_t>(first + i));
        writer.key("opIndex").integer(static_cast<std::int64_t>(i)).key("type").string("kv");
        kv::write_result(writer, outcome.results[i]);
        writer.end_object();
    }
}

Reply kv_conflict(std::size_t first, const broker::TransactionResult& result) {
    Reply reply;
    json::Writer writer(reply.body);
    writer.begin_object().key("transactionId").string(to_string(result.id));
    writer.key("success").boolean(false);
    if (const auto& conflict = result.kv.conflict) {
        kv::write_conflict(writer, *conflict, first);
    }
    writer.key("error").string(result.error.message);
    writer.key("results").begin_array().end_array().end_object();
    return reply;
}

tl::expected<std::vector<KvOp>, Reply> read_kv(const Call& call, std::string_view array) {
    if (array.empty()) {
        return {};
    }
    auto ops = kv::read_ops(array, kv::kTransactionLimits);
    if (!ops) {
        const kv::Rejection& error = ops.error();
        return tl::unexpected(refused(error.status(), std::string("kv_").append(error.reason),
                                      "kv: " + error.detail));
    }
    if (!ops->empty() && !call.engine().switches.kv()) {
        return tl::unexpected(refused(403, "kv_disabled", "kv: the key-value store is disabled"));
    }
    return std::move(*ops);
}

void write_timers(json::Writer& writer, const Names& names,
                  const broker::TransactionResult& result) {
    const std::size_t first = names.order.size() + result.kv.results.size();
    for (std::size_t i = 0; i < names.timers.size(); ++i) {
        writer.begin_object();
        writer.key("index").integer(static_cast<std::int64_t>(first + i));
        writer.key("opIndex").integer(static_cast<std::int64_t>(i)).key("type").string("timer");
        write_timer_result(writer, names.timers[i], result.timers.at(i));
        writer.end_object();
    }
}

void write_positions(json::Writer& writer, std::size_t first, std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) {
        writer.begin_object().key("index").integer(static_cast<std::int64_t>(first + i));
        writer.key("opIndex").integer(static_cast<std::int64_t>(i)).key("type").string("position");
        writer.key("success").boolean(true).end_object();
    }
}

std::string committed(const Names& names, const broker::TransactionResult& result) {
    const auto& [order, queues, ack_ids, timers, positions] = names;
    constexpr std::size_t kBytesPerItem = 192; // a guess that spares most of the regrowth
    std::string body;
    body.reserve((order.size() + timers.size() + positions) * kBytesPerItem + 128);
    json::Writer writer(body);
    writer.begin_object().key("transactionId").string(to_string(result.id));
    writer.key("success").boolean(true).key("results").begin_array();
    std::size_t push = 0, ack = 0;
    for (std::size_t i = 0; i < order.size(); ++i) {
        writer.begin_object().key("index").integer(static_cast<std::int64_t>(i));
        switch (order[i]) {
        case TransactionBody::Kind::push: {
            const auto& item = result.pushes.at(push);
            writer.key("type").string("push").key("success").boolean(true);
            writer.key("transactionId").string(item.transaction_id);
            writer.key("messageId").string(to_string(item.message_id));
            writer.key("queueName").string(queues.at(push++));
            if (item.duplicate) {
                writer.key("duplicate").boolean(true);
            }
            break;
        }
        case TransactionBody::Kind::ack: {
            const auto& item = result.acks.at(ack);
            writer.key("type").string("ack").key("success").boolean(true);
            writer.key("transactionId").string(ack_ids.at(ack++)).key("error");
            if (item.error.empty()) {
                writer.null();
            } else {
                writer.string(item.error);
            }
            writer.key("dlq").boolean(item.dlq);
            if (item.dropped) {
                writer.key("dropped").boolean(true);
            }
            if (item.redelivery) {
                writer.key("redelivery").boolean(true);
            }
            break;
        }
        }
        writer.end_object();
    }
    write_kv(writer, order.size(), result.kv);
    write_timers(writer, names, result);
    write_positions(writer, order.size() + result.kv.results.size() + timers.size(), positions);
    writer.end_array().end_object();
    return body;
}

Reply answer_of(const Names& names, const broker::TransactionResult& result) {
    switch (result.verdict) {
    case Verdict::committed:
        return json_reply(committed(names, result));
    case Verdict::duplicate:
        return failed(200, result.id, "duplicate", result.error.message);
    case Verdict::rejected_ack:
        return failed(200, result.id, "rejected_ack", result.error.message);
    case Verdict::kv_conflict:
        return kv_conflict(names.order.size(), result);
    case Verdict::no_key: {
        const auto rule = rule_for(Errc::invalid_argument); // another broker may have the key
        return failed(rule.status, result.id, rule.code, result.error.message);
    }
    case Verdict::failed:
        break;
    }
    if (result.error.sqlstate == kPositionQueueMissing) {
        return failed(404, result.id, "queue_not_found", result.error.message);
    }
    if (result.error.sqlstate == kPositionOutOfRange) {
        return failed(400, result.id, "bad_request", result.error.message);
    }
    // Nothing was tried: the contract's bare answer, and a status that tells a client to come back.
    if (result.error.code == Errc::unavailable || result.error.code == Errc::shutting_down) {
        return error_reply(result.error);
    }
    return with_retry_status(failed(200, result.id, "db_error", result.error.message),
                             result.error);
}

/// Timers that could not be made ready: nothing was run.
Reply unstaged(const Error& error) {
    if (error.code == Errc::unavailable || error.code == Errc::shutting_down) {
        return error_reply(error);
    }
    const auto refusal = timer_refusal(error);
    return refusal.status == 400
               ? refused(400, "bad_request", "timers: " + error.message)
               : with_retry_status(refused(200, "db_error", error.message), error);
}

void run(const std::shared_ptr<Call>& call, broker::TransactionRequest request, Names names) {
    call->engine().transactions.run(
        std::move(request),
        [call, names = std::move(names)](const broker::TransactionResult& result) {
            call->guard([&] { call->reply(answer_of(names, result)); });
        });
}

/// Makes the timers ready, then runs the whole.
Task<> stage(std::shared_ptr<Call> call, broker::TransactionRequest request, Names names) {
    QUEEN_AWAIT(const auto staged, call->engine().timers.stage(request.tenant, request.timers));
    if (staged) {
        run(call, std::move(request), std::move(names));
    } else {
        call->engine().timers.count_rejected(timer_refusal(staged.error()).why);
        call->reply(unstaged(staged.error()));
    }
}

} // namespace

void transaction(const std::shared_ptr<Call>& call) {
    auto body = std::make_shared<const std::string>(std::move(call->request().body));
    auto read = read_transaction(call->tenant(), std::move(body), call->services().settings.timers,
                                 &call->check());
    auto& timers = call->engine().timers;
    if (!read) {
        const auto& refusal = read.error();
        if (refusal.timers) {
            timers.count_rejected(refusal.timers->why);
        }
        call->reply(refusal.timers ? refused(*refusal.timers) : refused(refusal.error));
        return;
    }
    auto& request = read->request;
    auto kv_ops = read_kv(*call, read->kv);
    if (!kv_ops) {
        call->reply(std::move(kv_ops.error()));
        return;
    }
    request.kv = std::move(*kv_ops);
    if (!timers.accepts(request.timers)) { // SWI-3
        timers.count_rejected(metrics::TimerRefused::disabled);
        call->reply(refused(403, "timers_schedule_disabled",
                            "timers: scheduling is disabled; timers can still be cancelled"));
        return;
    }
    Names names;
    names.order = std::move(read->order);
    for (const auto& item : request.pushes) {
        names.queues.push_back(item.queue);
    }
    for (const auto& ack : request.acks) {
        names.ack_ids.push_back(ack.item.transaction_id);
    }
    names.timers = request.timers;
    names.positions = request.positions.size();
    request.producer_sub = call->subject();
    if (request.timers.empty()) {
        run(call, std::move(request), std::move(names));
    } else {
        spawn(stage(call, std::move(request), std::move(names)));
    }
}

std::span<const Route> transaction_routes() {
    static constexpr Route kRoutes[] = {
        {"POST", "/api/v1/transaction", Level::read_write, transaction},
    };
    return kRoutes;
}

} // namespace queen::http
