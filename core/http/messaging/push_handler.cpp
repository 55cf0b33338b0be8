#include "base/json.hpp"
#include "base/text.hpp"
#include "http/messaging/push_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "spool/spool.hpp"

#include <algorithm>

namespace queen::http {
namespace {

std::string_view word_of(broker::PushStatus status) noexcept {
    switch (status) {
    case broker::PushStatus::queued:
        return "queued";
    case broker::PushStatus::duplicate:
        return "duplicate";
    case broker::PushStatus::buffered:
        return "buffered";
    case broker::PushStatus::failed:
        return "failed";
    case broker::PushStatus::error:
        return "error";
    }
    return "error"; // a number outside the enum
}

std::string render(const std::vector<std::string>& queues,
                   const std::vector<broker::PushItemResult>& results) {
    constexpr std::size_t kBytesPerItem = 192; // a guess that spares most of the regrowth
    std::string body;
    body.reserve(results.size() * kBytesPerItem + 2);
    json::Writer writer(body);
    writer.begin_array();
    for (std::size_t i = 0; i < results.size(); ++i) {
        const broker::PushItemResult& result = results[i];
        writer.begin_object();
        writer.key("index").integer(static_cast<std::int64_t>(i));
        writer.key("message_id").string(to_string(result.message_id));
        writer.key("transaction_id").string(result.transaction_id);
        writer.key("queueName").string(queues.at(i));
        writer.key("status").string(word_of(result.status));
        if (result.offset) {
            writer.key("offset").integer(result.offset->value());
        }
        if (!result.error.empty()) {
            writer.key("error").string(result.error);
        }
        writer.end_object();
    }
    writer.end_array();
    return body;
}

// A push that stored nothing gets the status of the failure, unless the items themselves caused it.
Reply response_for(const std::vector<broker::PushItemResult>& results) {
    Reply reply = json_reply("", 201);
    for (const broker::PushItemResult& result : results) {
        switch (result.status) {
        case broker::PushStatus::queued:
        case broker::PushStatus::duplicate:
        case broker::PushStatus::buffered:
            return json_reply("", 201);
        case broker::PushStatus::failed:
            if (result.cause == Errc::overloaded) { // the spool is full
                reply = {.status = 429, .headers = {{"Retry-After", "1"}}};
            } else {
                reply.status = std::max(reply.status, 500);
            }
            break;
        case broker::PushStatus::error:
            if (const int status = rule_for(result.cause).status;
                status >= 500 && status > reply.status) {
                reply = error_reply({result.cause, result.error, {}});
            }
            break;
        }
    }
    return reply;
}

} // namespace

void push(const std::shared_ptr<Call>& call) {
    auto body = std::make_shared<const std::string>(std::move(call->request().body));
    auto request = read_push(call->tenant(), std::move(body), &call->check());
    if (!request) {
        call->reply(bad_body_reply(request.error()));
        return;
    }
    if (request->items.empty()) {
        call->reply(json_reply("[]", 201));
        return;
    }
    request->producer_sub = call->subject();
    std::vector<std::string> queues; // the answer names them after the items moved on
    queues.reserve(request->items.size());
    for (const broker::PushItem& item : request->items) {
        queues.push_back(item.queue);
    }
    call->engine().spool.push(
        std::move(*request),
        [call, queues = std::move(queues)](const std::vector<broker::PushItemResult>& results) {
            call->guard([&] {
                Reply reply = response_for(results);
                reply.body = render(queues, results);
                call->reply(std::move(reply));
            });
        });
}

std::span<const Route> push_routes() {
    static constexpr Route kRoutes[] = {
        {.method = "POST",
         .pattern = "/api/v1/push",
         .level = Level::write_only,
         .handle = push,
         .checks_body = true},
    };
    return kRoutes;
}

} // namespace queen::http
