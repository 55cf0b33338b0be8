#include "base/json/json.hpp"
#include "base/text/text.hpp"
#include "http/jobs/job_reader.hpp"
#include "http/push/push_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"

#include <algorithm>

namespace queen::http {
namespace {

std::string_view status_name(broker::PushStatus status) noexcept {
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

std::string render(const std::vector<broker::PushItem>& items, const broker::PushResults& results) {
    constexpr std::size_t kBytesPerItem = 192; // a guess that avoids most reallocation
    std::string body = "[";
    body.reserve(results.size() * kBytesPerItem + 2);
    // The fixed parts are literals, because a Writer would scan every name for characters to
    // escape.
    for (std::size_t i = 0; i < results.size(); ++i) {
        const broker::PushItemResult& result = results[i];
        body += i == 0 ? R"({"index":)" : R"(,{"index":)";
        json::Writer(body).integer(static_cast<std::int64_t>(i));
        body.append(R"(,"message_id":")").append(to_string(result.message_id));
        json::Writer(body += R"(","transaction_id":)").string(result.transaction_id);
        json::Writer(body += R"(,"queueName":)").string(items[i].queue);
        body.append(R"(,"status":")").append(status_name(result.status)) += '"';
        if (result.offset) {
            json::Writer(body += R"(,"offset":)").integer(result.offset->value());
        }
        if (!result.first_task.empty()) {
            json::Writer(body += R"(,"taskName":)").string(result.first_task);
        }
        if (!result.first_partition.empty()) {
            json::Writer(body += R"(,"otherPartition":)").string(result.first_partition);
        }
        if (!result.error.empty()) {
            json::Writer(body += R"(,"error":)").string(result.error);
        }
        body += '}';
    }
    body += ']';
    return body;
}

// A push that stored nothing gets the status of the failure, unless the items themselves caused it.
Reply response_for(const broker::PushResults& results) {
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
                (status >= 500 || result.cause == Errc::conflict) && status > reply.status) {
                reply = error_reply({result.cause, result.error, {}});
            }
            break;
        }
    }
    return reply;
}

Reply queue_full(const Error& error) {
    Reply reply = error_reply(429, "queue_full", error.message);
    reply.headers.emplace_back("Retry-After", "1");
    return reply;
}

Response post_push(Call& call) {
    auto body = std::make_shared<const std::string>(std::move(call.request().body));
    QUEEN_TRY(auto request, bad_body(read_push(call.tenant(), std::move(body), &call.check())));
    QUEEN_CHECK(call.check().result());
    QUEEN_CHECK(bad_body(check_delays(request.items, call.services().settings.timers)));
    QUEEN_CHECK(check_queues(call, request.items, &broker::PushItem::queue));
    note_first_sending(call, request.items);
    const JobQueues jobs(request.items);
    if (!jobs.empty() && !broker::is_spooling(call.engine())) {
        const auto tracked = co_await jobs.require_tracking(call);
        const bool may_spool = !tracked && call.services().settings.spool.on_outage &&
                               rule_for(tracked.error().code).status >= 500;
        if (!tracked && !may_spool) {
            co_return fail(tracked.error());
        }
    }
    request.producer_sub = call.subject();
    auto pushed = co_await broker::push(call.engine(), request);
    if (!pushed && pushed.error().code == Errc::overloaded) {
        co_return queue_full(pushed.error());
    }
    QUEEN_TRY(const auto results, std::move(pushed));
    if (!jobs.empty() && results.front().status == broker::PushStatus::queued) {
        co_await jobs.warn(call);
    }
    Reply reply = response_for(results);
    reply.body = render(request.items, results);
    co_return reply;
}

constexpr Route kPushRoutes[] = {
    {.method = "POST",
     .pattern = "/api/v1/push",
     .level = Level::write_only,
     .handle = post_push,
     .checks_body = true},
};

} // namespace

std::span<const Route> push_routes() {
    return kPushRoutes;
}

} // namespace queen::http
