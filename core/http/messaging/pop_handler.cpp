// The pop routes. The lease is released if the client leaves before the kernel has all of the
// response. Messages that autoAck consumed are then lost, which is what at-most-once means.
#include "base/json.hpp"
#include "broker/pop/pop.hpp"
#include "http/messaging/pop_reader.hpp"
#include "http/messaging/pop_writer.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "model/names.hpp"

#include <Poco/Logger.h>

#include <optional>
#include <stop_token>
#include <string_view>

namespace queen::http {
namespace {

using Shape = broker::PopRequest::Shape;

/// A pop is a GET that changes state, so a cache must never replay its response.
Reply uncached(std::string body, int status = 200) {
    Reply reply = json_reply(std::move(body), status);
    reply.headers.emplace_back("Cache-Control", "no-store");
    return reply;
}

/// An empty pop is 204, except with conflation. A conflating consumer would take 204 to mean that
/// the broker cannot conflate, or during a pause that it has the newest message.
Reply empty_reply(const broker::Delivery& delivery) {
    const auto& info = delivery.info();
    if (info.paused && delivery.request().conflation.value_or(false)) {
        return uncached(R"({"messages":[],"paused":true,"conflation":true})");
    }
    const bool reports = !info.paused && (info.conflates || info.conflict);
    return reports ? uncached(render_empty_pop(delivery)) : uncached({}, 204);
}

Reply rejection_reply(std::string_view reason) {
    return json_reply(R"({"success":false,"error":)" + json::quoted(reason) +
                          R"(,"code":"bad_request","messages":[]})",
                      400);
}

/// The failure of a claim has a body of its own.
Reply failure_reply(const Error& error) {
    Reply reply = error_reply(error);
    if (error.code == Errc::timeout || error.code == Errc::transient || reply.status == 500) {
        reply.body = R"({"error":"pop failed","code":)" + json::quoted(rule_for(error.code).code) +
                     R"(,"detail":)" + json::quoted(error.message) + "}";
    }
    return reply;
}

/// Why a well-formed request is rejected.
std::optional<std::string_view> contradiction_in(const broker::PopRequest& request) {
    if (request.shape == Shape::discovery && request.ns.empty() && request.task.empty()) {
        return "namespace or task is required";
    }
    if (request.conflation.value_or(false) && request.group == kQueueModeGroup) {
        return "conflation requires consumerGroup: queue mode delivers every message";
    }
    if (request.conflation.value_or(false) && request.auto_ack) {
        return "conflation cannot be combined with autoAck: what was skipped would be gone before "
               "the newest message is known to be handled";
    }
    return std::nullopt;
}

/// Queue mode always starts at the oldest message.
void warn_of_subscription(Call& call) {
    const auto text = [&](std::string_view name) {
        return call.query().text(name).value_or(std::nullopt).value_or("");
    };
    const auto wanted = parse_subscription(text("subscriptionMode"), text("subscriptionFrom"), {});
    if (wanted && wanted->mode != Subscription{}.mode) {
        call.check().warn(
            "subscriptionMode and subscriptionFrom have no effect without consumerGroup");
    }
}

Reply deliver(Call& call, broker::Delivery delivery) {
    auto rendered = render_pop(
        delivery, static_cast<std::size_t>(call.services().settings.limits.answer_bytes));
    std::string damage;
    for (const auto& detail : rendered.damaged) {
        Poco::Logger::get("http").error("pop of group " + json::quoted(delivery.request().group) +
                                        " " + detail);
        damage += (damage.empty() ? "" : "\n") + detail;
    }
    if (rendered.body.empty() && damage.empty()) {
        return empty_reply(delivery);
    }
    // A damaged partition stays leased, so that the group's next pops reach the other partitions.
    delivery.confirm(rendered.partitions);
    if (rendered.body.empty()) {
        return failure_reply({Errc::corrupt, std::move(damage), {}});
    }
    call.if_undelivered(
        [sent = std::make_shared<broker::Delivery>(std::move(delivery))] { sent->release(); });
    return uncached(std::move(rendered.body));
}

template <Shape shape>
Response pop(Call& call) {
    const PopTarget target{shape, call.tenant(), call.parameter("queue"),
                           call.parameter("partition")};
    QUEEN_TRY(auto request, read_pop(target, call.query(), call.services().settings));
    if (const auto reason = contradiction_in(request)) {
        co_return rejection_reply(*reason);
    }
    if (request.group == kQueueModeGroup) {
        warn_of_subscription(call);
    }
    if (call.exchange().gone()) { // while the request waited for a worker
        co_return uncached({}, 204);
    }
    call.set_repeatable(!request.auto_ack);
    if (request.auto_ack) {
        if (const auto admitted = call.admit_large_response(); !admitted) {
            co_return error_reply(admitted.error());
        }
    }
    std::stop_token client_gone;
    if (request.wait) {
        const std::stop_source source;
        client_gone = source.get_token();
        call.exchange().watch([source] { source.request_stop(); });
    }
    QUEEN_AWAIT(auto delivery, call.engine().pop.pop(std::move(request), std::move(client_gone)));
    co_return delivery ? deliver(call, std::move(*delivery)) : failure_reply(delivery.error());
}

/// HEAD is not served: it would lease or consume messages that nobody sees.
constexpr Route pop_route(std::string_view pattern, Handle handle) {
    return {.method = "GET",
            .pattern = pattern,
            .level = Level::read_write,
            .handle = handle,
            .head = false};
}

constexpr Route kRoutes[] = {
    pop_route("/api/v1/pop/queue/:queue", pop<Shape::wildcard>),
    pop_route("/api/v1/pop/queue/:queue/partition/:partition", pop<Shape::pinned>),
    pop_route("/api/v1/pop", pop<Shape::discovery>),
};

} // namespace

std::span<const Route> pop_routes() {
    return kRoutes;
}

} // namespace queen::http
