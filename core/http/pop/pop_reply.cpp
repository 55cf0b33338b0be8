#include "http/pop/pop_reply.hpp"

#include "broker/queues/queue_lookup.hpp"
#include "http/pop/pop_writer.hpp"
#include "http/routing/error_map.hpp"

#include <Poco/Logger.h>

namespace queen::http {
namespace {

/// A pop is a GET that changes state, so a cache must never replay its response.
Reply uncached_json(std::string body, int status = 200) {
    Reply reply = json_reply(std::move(body), status);
    reply.headers.emplace_back("Cache-Control", "no-store");
    return reply;
}

/// An empty pop is 204, except with conflation. A conflating consumer would take 204 to mean that
/// the broker cannot conflate, or during a pause that it has the newest message.
Reply empty_reply(const broker::Delivery& delivery) {
    const auto& info = delivery.info();
    if (info.paused && delivery.request().conflation.value_or(false)) {
        return uncached_json(R"({"messages":[],"paused":true,"conflation":true})");
    }
    const bool reports = !info.paused && (info.conflates || info.conflict);
    return reports ? uncached_json(render_empty_pop(delivery)) : no_messages_reply();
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
    for (std::size_t i = 0; call.queues().limited() && i < rendered.partitions; ++i) {
        const auto partition = delivery.partition(i); // for the check of its acks
        call.engine().queue_lookup.remember(call.tenant(), partition.id, partition.queue);
    }
    call.if_undelivered(
        [sent = std::make_shared<broker::Delivery>(std::move(delivery))] { sent->release(); });
    return uncached_json(std::move(rendered.body));
}

} // namespace

std::optional<std::string_view> contradiction_in(const broker::PopRequest& request) {
    if (request.shape == broker::PopRequest::Shape::discovery && request.ns.empty() &&
        request.task.empty()) {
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

Reply no_messages_reply() {
    return uncached_json({}, 204);
}

Reply pop_reply(Call& call, Result<broker::Delivery> delivery) {
    return delivery ? deliver(call, std::move(*delivery)) : failure_reply(delivery.error());
}

} // namespace queen::http
