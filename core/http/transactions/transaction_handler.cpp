#include "base/text/text.hpp"
#include "broker/messages/errors.hpp"
#include "broker/produce/delayed_push.hpp"
#include "broker/push/encryption.hpp"
#include "broker/timers/timers.hpp"
#include "broker/transactions/transaction.hpp"
#include "http/jobs/job_reader.hpp"
#include "http/kv/kv_reader.hpp"
#include "http/kv/kv_writer.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"
#include "http/timers/timer_writer.hpp"
#include "http/transactions/transaction_reader.hpp"

#include <algorithm>

namespace queen::http {
namespace {

using broker::TransactionResult;
using Verdict = TransactionResult::Verdict;

Reply failure(int status, const Uuid& id, std::string_view reason, std::string_view text) {
    std::string body;
    json::Writer out(body);
    out.begin_object().key("transactionId").string(to_string(id));
    out.key("success").boolean(false).key("reason").string(reason);
    if (status != 200) {
        out.key("code").string(reason);
    }
    out.key("error").string(text).key("results").begin_array().end_array().end_object();
    return json_reply(std::move(body), status);
}

/// For a body that cannot be run.
Reply invalid(int status, std::string_view reason, std::string_view text) {
    static Uuid7 ids;
    return failure(status, ids.next(), reason, text);
}

Reply invalid(const TransactionRefusal& refusal) {
    if (const auto& timers = refusal.timers) {
        return invalid(timers->status, timers->status == 400 ? "bad_request" : timers->error,
                       "timers: " + timers->detail + " (" + timers->reason + ")");
    }
    const Error& error = refusal.error;
    const auto rule = rule_for(error.code);
    return invalid(rule.status, error.code == Errc::too_large ? "payload_too_large" : rule.code,
                   error.message);
}

/// A temporary failure has status 503 and Retry-After, and any other has status 200.
Reply database_failure(const TransactionResult& result) {
    Reply retry = error_reply(result.error);
    if (result.error.code == Errc::unavailable || result.error.code == Errc::shutting_down) {
        return retry; // nothing was tried
    }
    Reply reply =
        failure(retry.status == 503 ? 503 : 200, result.id, "db_error", result.error.message);
    reply.headers = std::move(retry.headers);
    return reply;
}

Reply kv_conflict(std::size_t first, const TransactionResult& result) {
    Reply reply;
    json::Writer out(reply.body);
    out.begin_object().key("transactionId").string(to_string(result.id));
    out.key("success").boolean(false);
    if (const auto& conflict = result.kv.conflict) {
        kv::write_conflict(out, *conflict, first);
    }
    out.key("error").string(result.error.message);
    out.key("results").begin_array().end_array().end_object();
    return reply;
}

void write_push(json::Writer& out, const broker::PushItem& item,
                const TransactionResult::Push& push) {
    out.key("type").string("push").key("success").boolean(true);
    out.key("transactionId").string(item.transaction_id);
    out.key("messageId").string(to_string(push.message_id)).key("queueName").string(item.queue);
    if (push.duplicate) {
        out.key("duplicate").boolean(true);
    }
}

void write_ack(json::Writer& out, const broker::AckItem& item, const TransactionResult::Ack& ack) {
    out.key("type").string("ack").key("success").boolean(true);
    out.key("transactionId").string(item.transaction_id).key("error");
    item.unknown_word.empty() ? out.null() : out.string(item.warning());
    out.key("dlq").boolean(ack.dlq);
    if (ack.dropped) {
        out.key("dropped").boolean(true);
    }
    if (ack.redelivery) {
        out.key("redelivery").boolean(true);
    }
}

/// The results of pushes and acks are in request order. Those of keys, timers and positions follow.
Reply success(const TransactionBody& body, const TransactionResult& result) {
    const broker::TransactionRequest& request = body.request;
    constexpr std::size_t kBytesPerItem = 192; // guess
    Reply reply;
    reply.body.reserve((body.order.size() + 1) * kBytesPerItem);
    json::Writer out(reply.body);
    out.begin_object().key("transactionId").string(to_string(result.id));
    out.key("success").boolean(true).key("results").begin_array();
    std::int64_t index = 0;
    std::size_t pushes = 0;
    std::size_t acks = 0;
    for (const auto kind : body.order) {
        out.begin_object().key("index").integer(index++);
        if (kind == TransactionBody::Kind::push) {
            write_push(out, request.pushes[pushes], result.pushes.at(pushes));
            ++pushes;
        } else {
            write_ack(out, request.acks[acks].item, result.acks.at(acks));
            ++acks;
        }
        out.end_object();
    }
    const auto write_all = [&](std::string_view type, std::size_t count, const auto& write) {
        for (std::size_t i = 0; i < count; ++i) {
            out.begin_object().key("index").integer(index++);
            out.key("opIndex").integer(static_cast<std::int64_t>(i)).key("type").string(type);
            write(i);
            out.end_object();
        }
    };
    write_all("kv", result.kv.results.size(),
              [&](std::size_t i) { kv::write_result(out, result.kv.results[i]); });
    write_all("timer", request.timers.size(), [&](std::size_t i) {
        write_timer_result(out, request.timers[i], result.timers.at(i));
    });
    write_all("position", request.positions.size(),
              [&](std::size_t) { out.key("success").boolean(true); });
    out.end_array().end_object();
    return reply;
}

Reply reply_for(const TransactionBody& body, const TransactionResult& result) {
    const std::string& message = result.error.message;
    switch (result.verdict) {
    case Verdict::committed:
        return success(body, result);
    case Verdict::duplicate:
        return failure(200, result.id, "duplicate", message);
    case Verdict::rejected_ack:
    case Verdict::skipped:
        return failure(200, result.id, "rejected_ack",
                       message + "; the transaction was rolled back");
    case Verdict::kv_conflict:
        return kv_conflict(body.order.size(), result);
    case Verdict::no_key:
    case Verdict::bad_position:
        return failure(400, result.id, "bad_request", message);
    case Verdict::no_queue:
        return failure(404, result.id, "queue_not_found", message);
    case Verdict::kv_disabled:
        return failure(403, result.id, "kv_disabled", "kv: the key-value store is disabled");
    case Verdict::timers_disabled:
        return failure(403, result.id, "timers_schedule_disabled",
                       "timers: scheduling is disabled; timers can still be cancelled");
    case Verdict::timers_not_staged:
        if (timer_refusal(result.error).status == 400) {
            return failure(400, result.id, "bad_request", "timers: " + message);
        }
        break;
    case Verdict::failed:
        break;
    }
    return database_failure(result);
}

Response post_transaction(Call& call) {
    auto body = read_transaction(
        call.tenant(), std::make_shared<const std::string>(std::move(call.request().body)),
        call.services().settings.timers, &call.check());
    if (!body) {
        if (const auto& timers = body.error().timers) {
            call.engine().timers.count_rejected(timers->why);
        }
        co_return invalid(body.error());
    }
    if (!body->kv.empty()) {
        auto ops = kv::read_ops(body->kv, kv::kTransactionLimits);
        if (!ops) {
            co_return invalid(ops.error().status(), std::string("kv_").append(ops.error().reason),
                              "kv: " + ops.error().detail);
        }
        body->request.kv = std::move(*ops);
    }
    if (const auto valid = check_delays(body->request.pushes, call.services().settings.timers);
        !valid) {
        co_return invalid(TransactionRefusal{valid.error()});
    }
    const auto allowed = co_await check_transaction(call, body->request);
    if (!allowed) {
        co_return allowed.error().code == Errc::forbidden
            ? invalid(403, "forbidden", allowed.error().message)
            : error_reply(allowed.error());
    }
    const JobQueues jobs(body->request.pushes, body->request.timers);
    if (!jobs.empty()) {
        const auto tracked = co_await jobs.require_tracking(call);
        if (!tracked) {
            co_return tracked.error().code == Errc::invalid_argument
                ? invalid(TransactionRefusal{tracked.error()})
                : error_reply(tracked.error());
        }
    }
    body->request.producer_sub = call.subject();
    std::vector<broker::AckItem*> acks;
    for (auto& ack : body->request.acks) {
        acks.emplace_back(&ack.item)->encrypt_result(call.engine().encryption.cipher());
    }
    if (const auto encrypted = co_await broker::encrypt_errors(call.engine(), std::move(acks));
        !encrypted) {
        co_return error_reply(encrypted.error());
    }
    note_first_sending(call, body->request.pushes);
    auto commit = std::ranges::any_of(body->request.pushes, broker::is_delayed)
                      ? broker::commit_with_delays(call.engine(), body->request)
                      : call.engine().transactions.run(body->request);
    const auto result = co_await commit;
    if (!jobs.empty() && result.verdict == Verdict::committed) {
        co_await jobs.warn(call);
    }
    if (result.verdict == Verdict::timers_not_staged) {
        call.engine().timers.count_rejected(timer_refusal(result.error).why);
    }
    Reply reply = reply_for(*body, result);
    // A conflict of a key is an answer that its sender expects.
    if (reply.status == 200 && result.verdict != Verdict::committed &&
        result.verdict != Verdict::kv_conflict) {
        call.check().warn_of_rejection("the transaction was rolled back; its error has the reason");
    }
    co_return reply;
}

constexpr Route kTransactionRoutes[] = {
    {"POST", "/api/v1/transaction", Level::consume, post_transaction},
};

} // namespace

std::span<const Route> transaction_routes() {
    return kTransactionRoutes;
}

} // namespace queen::http
