// The routes under /streams/v1.
#include "base/text/text.hpp"
#include "broker/messages/errors.hpp"
#include "broker/transactions/transaction.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"
#include "http/streams/stream_reader.hpp"

namespace queen::http {
namespace {

using broker::TransactionResult;
using Verdict = TransactionResult::Verdict;

Response post_query(Call& call) {
    QUEEN_TRY(const auto query, read_stream_query(call.request().body));
    QUEEN_CHECK(call.queues().check(query.source_queue));
    if (!query.sink_queue.empty()) {
        QUEEN_CHECK(call.queues().check(query.sink_queue));
    }
    QUEEN_CHECK(check_stream_named(call, query.name)); // registering replaces a query of that name
    QUEEN_TRY(const auto registration, broker::register_query(call.engine(), call.tenant(), query));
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
    co_return reply;
}

Response post_state_get(Call& call) {
    QUEEN_TRY(auto filter, read_state_filter(call.request().body));
    QUEEN_CHECK(check_stream(call, filter.query_id));
    QUEEN_CHECK(check_partition(call, filter.partition_id));
    call.set_repeatable(true);
    filter.max_bytes = call.services().settings.limits.answer_bytes;
    filter.may_flush = call.may(Level::read_write);
    QUEEN_TRY(const auto rows, broker::read_state(call.engine(), call.tenant(), filter));
    co_return json_reply(R"({"success":true,"rows":)" + rows + "}");
}

Response post_state_partitions(Call& call) {
    QUEEN_TRY(const auto page, read_state_partitions(call.request().body));
    QUEEN_CHECK(check_stream(call, page.query_id));
    QUEEN_TRY(auto body, broker::list_state_partitions(call.engine(), call.tenant(), page));
    co_return json_reply(std::move(body));
}

Response post_claim(Call& call) {
    QUEEN_TRY(const auto claim, read_stream_claim(call.request().body));
    QUEEN_CHECK(check_stream(call, claim.query_id)); // only its source's partitions are claimed
    QUEEN_TRY(auto body, broker::claim_idle_partitions(call.engine(), call.tenant(), claim));
    co_return json_reply(std::move(body));
}

void write_push_results(json::Writer& out, const broker::TransactionRequest& request,
                        const TransactionResult& result) {
    out.begin_array();
    for (std::size_t i = 0; i < result.pushes.size(); ++i) {
        out.begin_object().key("index").integer(static_cast<std::int64_t>(i));
        out.key("message_id").string(to_string(result.pushes[i].message_id));
        out.key("transaction_id").string(request.pushes[i].transaction_id);
        out.key("queueName").string(request.pushes[i].queue);
        out.key("status").string(result.pushes[i].duplicate ? "duplicate" : "queued").end_object();
    }
    out.end_array();
}

void write_ack_result(json::Writer& out, const TransactionResult& result) {
    if (result.acks.empty()) {
        out.null();
        return;
    }
    out.begin_object().key("success").boolean(true);
    out.key("count").integer(static_cast<std::int64_t>(result.cycle.acked));
    out.key("lease_released").boolean(result.cycle.lease_released);
    out.key("dlq").boolean(result.acks.front().dlq).end_object();
}

Response post_cycle(Call& call) {
    QUEEN_TRY(auto body, read_cycle(call.tenant(), std::make_shared<const std::string>(
                                                       std::move(call.request().body))));
    broker::TransactionRequest& request = body.transaction;
    request.producer_sub = call.subject();
    request.cycle = std::move(body.cycle);
    QUEEN_CHECK(check_transaction(call, request));
    for (auto& ack : request.acks) { // there is at most one
        ack.item.partition_id = to_string(request.cycle->partition_id);
        QUEEN_CHECK(broker::encrypt_errors(call.engine(), std::vector{&ack.item}));
    }
    const auto result = co_await call.engine().transactions.run(request);
    if (result.verdict == Verdict::failed) {
        co_return fail(result.error);
    }
    const bool committed = result.verdict == Verdict::committed;
    const bool skipped = result.verdict == Verdict::skipped;
    if (!committed && !skipped) {
        call.check().warn_of_rejection("the cycle was rolled back; its error has the reason");
    }
    Reply reply;
    json::Writer out(reply.body);
    out.begin_object().key("success").boolean(committed || skipped);
    out.key("query_id").string(to_string(request.cycle->query_id));
    out.key("partition_id").string(to_string(request.cycle->partition_id));
    if (committed) {
        out.key("queueName").string(result.cycle.source_queue);
    } else {
        out.key(skipped ? "skipped" : "error").string(result.error.message);
    }
    out.key("state_ops_applied").integer(committed ? static_cast<std::int64_t>(body.state_ops) : 0);
    write_push_results(out.key("push_results"), request, result);
    write_ack_result(out.key("ack_result"), result);
    out.end_object();
    co_return reply;
}

constexpr Route kStreamRoutes[] = {
    {"POST", "/streams/v1/queries", Level::read_write, post_query, "register failed"},
    {"POST", "/streams/v1/state/get", Level::read_only, post_state_get, "state read failed"},
    {"POST", "/streams/v1/state/partitions", Level::read_only, post_state_partitions,
     "state read failed"},
    {"POST", "/streams/v1/claim", Level::read_write, post_claim, "claim failed"},
    {"POST", "/streams/v1/cycle", Level::read_write, post_cycle, "cycle failed"},
};

} // namespace

std::span<const Route> streams_routes() {
    return kStreamRoutes;
}

} // namespace queen::http
