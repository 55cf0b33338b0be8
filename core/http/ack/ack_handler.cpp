// Acks and lease extensions.
#include "base/text/text.hpp"
#include "broker/ack/ack.hpp"
#include "broker/messages/errors.hpp"
#include "broker/pop/pop.hpp"
#include "broker/push/encryption.hpp"
#include "http/ack/ack_fields.hpp"
#include "http/ack/ack_reader.hpp"
#include "http/pop/pop_reader.hpp"
#include "http/pop/pop_reply.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"
#include "http/routing/route_policy.hpp"

#include <algorithm>

namespace queen::http {
namespace {

using broker::AckItemResult;

/// Appends literals, because Writer::key() would escape each name for every item.
std::string render(const broker::AckRequest& request, const std::vector<AckItemResult>& results) {
    constexpr std::size_t kBytesPerItem = 160; // guess
    std::string body = "[";
    body.reserve(results.size() * kBytesPerItem + 2);
    json::Writer value(body);
    for (std::size_t i = 0; i < results.size(); ++i) {
        const AckItemResult& result = results[i];
        body += i == 0 ? R"({"index":)" : R"(,{"index":)";
        value.integer(static_cast<std::int64_t>(i)).raw(R"(,"transactionId":)");
        value.string(request.items[i].transaction_id);
        body += result.success ? R"(,"success":true,"error":)" : R"(,"success":false,"error":)";
        result.error.empty() ? value.null() : value.string(result.error);
        body += result.lease_released ? R"(,"leaseReleased":true)" : R"(,"leaseReleased":false)";
        body += result.dlq ? R"(,"dlq":true)" : R"(,"dlq":false)";
        body += result.noop ? R"(,"noop":true)" : R"(,"noop":false)";
        if (result.dropped) {
            body += R"(,"dropped":true)";
        }
        if (result.redelivery) {
            body += R"(,"redelivery":true)";
        }
        if (result.success && result.conflated > 0) {
            body.append(R"(,"conflated":)").append(std::to_string(result.conflated));
        }
        body += '}';
    }
    body += ']';
    return body;
}

// A rejected ack, such as one for a lost lease, is a result with status 200. An ack that the
// database failed to record gives the response an error status, so that the client repeats it.
Reply reply_for(Call& call, const std::vector<AckItemResult>& results) {
    for (const auto& result : results) {
        if (result.cause && rule_for(*result.cause).status >= 500) {
            return error_reply({*result.cause, result.error, {}});
        }
    }
    if (!std::ranges::all_of(results, &AckItemResult::success)) {
        call.check().warn_of_rejection("an item has had no effect; its error has the reason");
    }
    return json_reply("");
}

Task<> pop_into(std::optional<Result<broker::Delivery>>& delivery, broker::Pop& pops,
                broker::PopRequest request, std::stop_token stop) {
    auto popped = co_await pops.pop(std::move(request), std::move(stop));
    delivery.emplace(std::move(popped));
}

// The acks stand even if the pop fails. If they fail, the pop's lease is released.
Response acknowledge_and_pop(Call& call, const broker::AckRequest& request, BodyValue fields) {
    QUEEN_TRY(const auto next,
              read_next_pop(fields, request.tenant, request.group, call.services().settings));
    if (const auto reason = contradiction_in(next)) {
        co_return fail(Errc::invalid_argument, "next: " + std::string(*reason));
    }
    QUEEN_CHECK(next.shape == broker::PopRequest::Shape::discovery
                    ? check_unlimited(call.identity())
                    : call.queues().check(next.queue));
    call.set_repeatable(true);
    const std::stop_source stop;
    if (next.wait) {
        call.exchange().watch([stop] { stop.request_stop(); });
    }
    broker::Engine& engine = call.engine();
    std::optional<Result<broker::Delivery>> delivery;
    const auto results = co_await engine.acks.ack_beside(
        request, pop_into(delivery, engine.pop, next, stop.get_token()), stop);
    Reply reply = reply_for(call, results);
    reply.body = R"({"results":)" + render(request, results);
    if (reply.status != 200) {
        reply.body += R"(,"next":null})";
        co_return reply;
    }
    // The acks may have freed the only partition with messages. That wakes only a waiting pop.
    if (!next.wait && delivery.value() && delivery.value()->partitions() == 0) {
        co_await pop_into(delivery, engine.pop, next, {});
    }
    const Reply popped = pop_reply(call, std::move(delivery.value()));
    reply.body += popped.status >= 400 ? R"(,"next":null,"nextError":)" : R"(,"next":)";
    reply.body.append(popped.body.empty() ? "null" : std::string_view(popped.body)).push_back('}');
    co_return reply;
}

template <auto read>
Response acknowledge(Call& call) {
    BodyValue next;
    QUEEN_TRY(auto request,
              bad_body(read(call.tenant(), call.request().body, &call.check(), &next)));
    QUEEN_CHECK(call.check().result());
    QUEEN_CHECK(check_acks(call, request.items));
    if (const Cipher* cipher = call.engine().encryption.cipher()) {
        std::vector<broker::AckItem*> items;
        for (broker::AckItem& item : request.items) {
            items.emplace_back(&item)->encrypt_result(cipher);
        }
        QUEEN_CHECK(broker::encrypt_errors(call.engine(), std::move(items)));
    }
    if (next.given()) {
        co_return co_await acknowledge_and_pop(call, request, next);
    }
    if (request.items.empty()) {
        co_return json_reply("[]");
    }
    const auto results = co_await call.engine().acks.ack(request);
    Reply reply = reply_for(call, results);
    reply.body = render(request, results);
    co_return reply;
}

// A missing body means the default. An unusable one is rejected, because a client loses its batch
// if the lease is shorter than it believes.
Result<std::chrono::seconds> read_seconds(std::string_view text) {
    constexpr std::chrono::seconds kDefault{60};
    const auto body = BodyValue::parse(text);
    if (!body && !text.empty()) {
        return fail(Errc::invalid_argument, "the request body is not valid JSON");
    }
    const BodyValue value = body.value_or(BodyValue())["seconds"];
    if (!value.given()) {
        return kDefault;
    }
    const auto seconds = value.integer();
    if (!seconds || *seconds > kMaxLeaseSeconds) {
        return fail(Errc::invalid_argument,
                    "seconds must be a whole number from 1 to " + std::to_string(kMaxLeaseSeconds));
    }
    return std::chrono::seconds{std::max<std::int64_t>(*seconds, 1)};
}

Response post_extend(Call& call) {
    QUEEN_TRY(const auto seconds, read_seconds(call.request().body));
    broker::Renewal renewal; // an id that is not a UUID is unknown, like an expired one
    if (const auto lease = parse_uuid(call.parameter("leaseId"))) {
        QUEEN_CHECK(check_lease(call, *lease));
        QUEEN_TRY(renewal, call.engine().acks.extend(call.tenant(), *lease, seconds));
    }
    if (renewal.renewed == 0) {
        call.check().warn_of_rejection("the lease has ended, and was not extended");
    }
    Reply reply;
    json::Writer out(reply.body);
    out.begin_object().key("leaseId").string(call.parameter("leaseId"));
    out.key("success").boolean(renewal.renewed > 0).key("renewed").integer(renewal.renewed);
    for (const std::string_view name : {"newExpiresAt", "expiresAt", "lease_expires_at"}) {
        out.key(name);
        renewal.expires_at ? out.string(format_micros(*renewal.expires_at)) : out.null();
    }
    if (!renewal.cancelled.empty()) {
        out.key("cancelled").begin_array();
        for (std::size_t i = 0; i < renewal.cancelled.size(); ++i) {
            out.begin_object().key("partitionId").string(to_string(renewal.cancelled_in.at(i)));
            out.key("offset").integer(renewal.cancelled[i].value()).end_object();
        }
        out.end_array();
    }
    out.end_object();
    co_return reply;
}

Response post_lease_changes(Call& call) {
    QUEEN_TRY(const auto request,
              bad_body(read_lease_changes(call.tenant(), call.parameter("leaseId"),
                                          call.request().body)));
    QUEEN_CHECK(check_acks(call, request.items));
    const auto results = co_await call.engine().acks.ack(request);
    Reply reply = reply_for(call, results);
    reply.body.clear();
    json::Writer out(reply.body);
    out.begin_object().key("results").begin_array();
    for (std::size_t i = 0; i < results.size(); ++i) {
        out.begin_object().key("index").integer(static_cast<std::int64_t>(i));
        out.key("success").boolean(results[i].success).key("error");
        results[i].success ? out.null() : out.string(results[i].error);
        out.end_object();
    }
    out.end_array().end_object();
    co_return reply;
}

constexpr Route kAckRoutes[] = {
    {.method = "POST",
     .pattern = "/api/v1/ack",
     .level = Level::consume,
     .handle = acknowledge<read_ack>,
     .checks_body = true},
    {.method = "POST",
     .pattern = "/api/v1/ack/batch",
     .level = Level::consume,
     .handle = acknowledge<read_ack_batch>,
     .checks_body = true},
    {"POST", "/api/v1/lease/:leaseId/extend", Level::consume, post_extend, "renew failed"},
    {"POST", "/api/v1/lease/:leaseId/messages", Level::consume, post_lease_changes},
};

} // namespace

std::span<const Route> ack_routes() {
    return kAckRoutes;
}

} // namespace queen::http
