// The routes under /streams/v1.
#include "base/text.hpp"
#include "broker/streams/streams.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/streams/stream_reader.hpp"

namespace queen::http {
namespace {

using Verdict = broker::TransactionResult::Verdict;

Reply registration_reply(const StreamQuery& query, const StreamRegistration& registration) {
    Reply reply;
    json::Writer out(reply.body);
    out.begin_object().key("success").boolean(!registration.mismatch);
    out.key("query_id").string(to_string(registration.query_id)).key("name").string(query.name);
    if (registration.mismatch) {
        const auto rule = rule_for(Errc::conflict);
        reply.status = rule.status;
        out.key("code").string(rule.code);
        out.key("error").string("config_hash mismatch: the query was registered with different "
                                "operators; pass reset: true to delete its state, or rename it");
    } else {
        out.key("config_hash").string(query.config_hash);
        out.key("fresh").boolean(registration.fresh).key("reset").boolean(registration.reset);
    }
    out.end_object();
    return reply;
}

/// The parts of a cycle request that its response repeats.
struct CycleEcho {
    Uuid query_id;
    Uuid partition_id;
    std::size_t state_ops = 0;
    std::vector<std::string> sink_queues; ///< by push item
};

void write_push_results(json::Writer& out, const CycleEcho& echo,
                        const broker::TransactionResult& transaction) {
    out.begin_array();
    for (std::size_t i = 0; i < transaction.pushes.size(); ++i) {
        const auto& push = transaction.pushes[i];
        out.begin_object().key("index").integer(static_cast<std::int64_t>(i));
        out.key("message_id").string(to_string(push.message_id));
        out.key("transaction_id").string(push.transaction_id);
        out.key("queueName").string(echo.sink_queues.at(i));
        out.key("status").string(push.duplicate ? "duplicate" : "queued").end_object();
    }
    out.end_array();
}

void write_ack_result(json::Writer& out, const broker::CycleResult& result) {
    if (result.transaction.acks.empty()) {
        out.null();
        return;
    }
    out.begin_object().key("success").boolean(true);
    out.key("count").integer(static_cast<std::int64_t>(result.acked));
    out.key("lease_released").boolean(result.lease_released);
    out.key("dlq").boolean(result.transaction.acks.front().dlq).end_object();
}

Reply cycle_reply(const CycleEcho& echo, const broker::CycleResult& result) {
    const auto& transaction = result.transaction;
    if (transaction.verdict == Verdict::failed) {
        return error_reply(transaction.error, "cycle failed");
    }
    const bool committed = transaction.verdict == Verdict::committed;
    Reply reply;
    json::Writer out(reply.body);
    out.begin_object().key("success").boolean(committed || result.skipped);
    out.key("query_id").string(to_string(echo.query_id));
    out.key("partition_id").string(to_string(echo.partition_id));
    if (committed) {
        out.key("queueName").string(result.source_queue);
    } else {
        out.key(result.skipped ? "skipped" : "error").string(transaction.error.message);
    }
    out.key("state_ops_applied").integer(committed ? static_cast<std::int64_t>(echo.state_ops) : 0);
    write_push_results(out.key("push_results"), echo, transaction);
    write_ack_result(out.key("ack_result"), result);
    out.end_object();
    return reply;
}

Done<std::string> reply_with_json(const std::shared_ptr<Call>& call, const char* failure) {
    return [call, failure](Result<std::string> body) {
        call->guard([&] {
            call->reply(body ? json_reply(std::move(*body)) : error_reply(body.error(), failure));
        });
    };
}

} // namespace

void register_stream_query(const std::shared_ptr<Call>& call) {
    const auto query = read_stream_query(call->tenant(), call->request().body);
    if (!query) {
        call->reply(error_reply(query.error()));
        return;
    }
    call->engine().streams.register_query(
        *query, [call, query = *query](const Result<StreamRegistration>& registration) {
            call->guard([&] {
                call->reply(registration ? registration_reply(query, *registration)
                                         : error_reply(registration.error(), "register failed"));
            });
        });
}

void get_stream_state(const std::shared_ptr<Call>& call) {
    auto filter = read_state_filter(call->tenant(), call->request().body);
    if (!filter) {
        call->reply(error_reply(filter.error()));
        return;
    }
    call->set_repeatable(true);
    filter->max_bytes = call->services().settings.limits.answer_bytes;
    filter->may_flush = call->may(auth::Level::read_write);
    call->engine().streams.read_state(std::move(*filter), [call](const Result<std::string>& rows) {
        call->guard([&] {
            call->reply(rows ? json_reply(R"({"success":true,"rows":)" + *rows + "}")
                             : error_reply(rows.error(), "state read failed"));
        });
    });
}

void list_stream_partitions(const std::shared_ptr<Call>& call) {
    auto page = read_state_partitions(call->tenant(), call->request().body);
    if (!page) {
        call->reply(error_reply(page.error()));
        return;
    }
    call->engine().streams.list_partitions(std::move(*page),
                                           reply_with_json(call, "state read failed"));
}

void claim_stream_partitions(const std::shared_ptr<Call>& call) {
    auto claim = read_stream_claim(call->tenant(), call->request().body);
    if (!claim) {
        call->reply(error_reply(claim.error()));
        return;
    }
    call->engine().streams.claim(std::move(*claim), reply_with_json(call, "claim failed"));
}

void commit_stream_cycle(const std::shared_ptr<Call>& call) {
    auto body = read_cycle(call->tenant(),
                           std::make_shared<const std::string>(std::move(call->request().body)));
    if (!body) {
        call->reply(error_reply(body.error()));
        return;
    }
    CycleEcho echo{body->cycle.query_id, body->cycle.partition_id, body->state_ops, {}};
    for (const auto& item : body->transaction.pushes) {
        echo.sink_queues.push_back(item.queue);
    }
    body->transaction.producer_sub = call->subject();
    call->engine().streams.commit(
        std::move(body->cycle), std::move(body->transaction),
        [call, echo = std::move(echo)](const broker::CycleResult& result) {
            call->guard([&] { call->reply(cycle_reply(echo, result)); });
        });
}

std::span<const Route> streams_routes() {
    static constexpr Route kRoutes[] = {
        {"POST", "/streams/v1/queries", Level::read_write, register_stream_query},
        {"POST", "/streams/v1/state/get", Level::read_only, get_stream_state},
        {"POST", "/streams/v1/state/partitions", Level::read_only, list_stream_partitions},
        {"POST", "/streams/v1/claim", Level::read_write, claim_stream_partitions},
        {"POST", "/streams/v1/cycle", Level::read_write, commit_stream_cycle},
    };
    return kRoutes;
}

} // namespace queen::http
