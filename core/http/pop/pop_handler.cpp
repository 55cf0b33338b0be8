// The pop routes.
#include "base/json/json.hpp"
#include "broker/pop/pop.hpp"
#include "http/pop/pop_reader.hpp"
#include "http/pop/pop_reply.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "model/names.hpp"

#include <optional>
#include <stop_token>
#include <string_view>

namespace queen::http {
namespace {

using PopShape = broker::PopRequest::Shape;

Reply rejection_reply(std::string_view reason) {
    return json_reply(R"({"success":false,"error":)" + json::quoted(reason) +
                          R"(,"code":"bad_request","messages":[]})",
                      400);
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

template <PopShape shape>
Response pop(Call& call) {
    const PopTarget target{shape, call.tenant(), call.parameter("queue"),
                           call.parameter("partition")};
    QUEEN_TRY(auto request, read_pop(target, call.query(), call.services().settings));
    if (const auto reason = contradiction_in(request)) {
        co_return rejection_reply(*reason);
    }
    if (shape != PopShape::pinned && call.query().text("partition").value_or(std::nullopt)) {
        co_return rejection_reply(
            "name the partition in the path: /pop/queue/QUEUE/partition/NAME");
    }
    if (request.group == kQueueModeGroup) {
        warn_of_subscription(call);
    }
    if (call.exchange().gone()) { // while the request waited for a worker
        co_return no_messages_reply();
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
    auto delivery = co_await call.engine().pop.pop(std::move(request), std::move(client_gone));
    co_return pop_reply(call, std::move(delivery));
}

/// HEAD is not served: it would lease or consume messages that nobody sees.
constexpr Route pop_route(std::string_view pattern, Handle handle) {
    return {.method = "GET",
            .pattern = pattern,
            .level = Level::consume,
            .handle = handle,
            .head = false};
}

constexpr Route kPopRoutes[] = {
    pop_route("/api/v1/pop/queue/:queue", pop<PopShape::wildcard>),
    pop_route("/api/v1/pop/queue/:queue/partition/:partition", pop<PopShape::pinned>),
    pop_route("/api/v1/pop", pop<PopShape::discovery>),
};

} // namespace

std::span<const Route> pop_routes() {
    return kPopRoutes;
}

} // namespace queen::http
