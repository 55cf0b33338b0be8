#include "base/json.hpp"
#include "broker/ack/ack.hpp"
#include "http/messaging/ack_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

namespace queen::http {
namespace {

std::string render(const std::vector<std::string>& transaction_ids,
                   const std::vector<broker::AckItemResult>& results) {
    constexpr std::size_t kBytesPerItem = 160; // a guess that spares most of the regrowth
    std::string body;
    body.reserve(results.size() * kBytesPerItem + 2);
    json::Writer writer(body);
    writer.begin_array();
    for (std::size_t i = 0; i < results.size(); ++i) {
        const broker::AckItemResult& result = results[i];
        writer.begin_object();
        writer.key("index").integer(static_cast<std::int64_t>(i));
        writer.key("transactionId").string(transaction_ids.at(i));
        writer.key("success").boolean(result.success);
        writer.key("error");
        if (result.error.empty()) {
            writer.null();
        } else {
            writer.string(result.error);
        }
        writer.key("leaseReleased").boolean(result.lease_released);
        writer.key("dlq").boolean(result.dlq);
        writer.key("noop").boolean(result.noop);
        if (result.dropped) {
            writer.key("dropped").boolean(true);
        }
        if (result.redelivery) {
            writer.key("redelivery").boolean(true);
        }
        if (result.success && result.conflated > 0) {
            writer.key("conflated").integer(result.conflated);
        }
        writer.end_object();
    }
    writer.end_array();
    return body;
}

// A rejected ack, such as one for a lost lease, is a result with status 200. An ack that the
// database failed to record gives the response an error status, so that the client repeats it.
Reply response_for(const std::vector<broker::AckItemResult>& results) {
    for (const auto& result : results) {
        if (result.cause && rule_for(*result.cause).status >= 500) {
            return error_reply({*result.cause, result.error, {}});
        }
    }
    return json_reply("");
}

void ack(const std::shared_ptr<Call>& call, Result<broker::AckRequest> request) {
    if (!request) {
        call->reply(bad_body_reply(request.error()));
        return;
    }
    if (request->items.empty()) {
        call->reply(json_reply("[]"));
        return;
    }
    std::vector<std::string> ids;
    ids.reserve(request->items.size());
    for (const broker::AckItem& item : request->items) {
        ids.push_back(item.transaction_id);
    }
    call->engine().acks.ack(
        std::move(*request),
        [call, ids = std::move(ids)](const std::vector<broker::AckItemResult>& results) {
            call->guard([&] {
                Reply reply = response_for(results);
                reply.body = render(ids, results);
                call->reply(std::move(reply));
            });
        });
}

} // namespace

void ack_one(const std::shared_ptr<Call>& call) {
    ack(call, read_ack(call->tenant(), call->request().body, &call->check()));
}

void ack_batch(const std::shared_ptr<Call>& call) {
    ack(call, read_ack_batch(call->tenant(), call->request().body, &call->check()));
}

std::span<const Route> ack_routes() {
    static constexpr Route kRoutes[] = {
        {.method = "POST",
         .pattern = "/api/v1/ack",
         .level = Level::read_write,
         .handle = ack_one,
         .checks_body = true},
        {.method = "POST",
         .pattern = "/api/v1/ack/batch",
         .level = Level::read_write,
         .handle = ack_batch,
         .checks_body = true},
    };
    return kRoutes;
}

} // namespace queen::http
