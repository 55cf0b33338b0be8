#include "base/text/formatted.hpp"
#include "broker/traces/traces.hpp"
#include "http/parsing/body_object.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/parsing/request_names.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"

#include <algorithm>

namespace queen::http {
namespace {

using broker::Trace;
using broker::TracePage;

// Guesses. Together with traces.max_rows they bound the size of the table.
constexpr std::size_t kMaxDataBytes = std::size_t{64} << 10;
constexpr std::size_t kMaxNames = 32;

constexpr std::int32_t kDefaultTraces = 100;

std::vector<std::string> read_trace_names(BodyObject& body) {
    std::vector<std::string> names;
    const auto add = [&names](BodyValue name) -> Result<void> {
        if (!name.is(json::Kind::string)) {
            return fail(Errc::invalid_argument, "must be a string");
        }
        std::string text = name.text();
        if (text.empty() || std::ranges::contains(names, text)) {
            return {};
        }
        return check_name("traceNames", names.emplace_back(std::move(text)));
    };
    if (body["traceNames"].is(json::Kind::string)) {
        body.check(add(body["traceNames"]));
    } else {
        body.each("traceNames", kMaxNames, add);
    }
    return names;
}

Result<Trace> read_trace(std::string_view text) {
    BodyObject body(
        text, {"transactionId", "partitionId", "consumerGroup", "eventType", "traceNames", "data"});
    Trace trace;
    trace.transaction_id = body.string("transactionId");
    if (trace.transaction_id.empty() || !body["partitionId"].given()) {
        body.reject("transactionId and partitionId are required");
    }
    body.check(check_transaction_id("transactionId", trace.transaction_id));
    trace.partition_id = body.uuid("partitionId");
    trace.group = body.check(read_group(body.string("consumerGroup")));
    trace.event_type = body.check(read_label("eventType", body.string("eventType")));
    if (trace.event_type.empty()) {
        trace.event_type = "info";
    }
    trace.names = read_trace_names(body);
    if (!body["data"].given()) {
        body.reject("data is required");
    } else if (body["data"].bytes().size() > kMaxDataBytes) {
        body.reject(formatted("data is larger than {} bytes", kMaxDataBytes), Errc::too_large);
    } else {
        trace.data = body["data"].bytes();
    }
    return body.finish(std::move(trace));
}

Response post_trace(Call& call) {
    QUEEN_TRY(Trace trace, read_trace(call.request().body));
    QUEEN_CHECK(check_partition(call, trace.partition_id));
    trace.broker = call.services().settings.server_id;
    QUEEN_TRY(const auto id, broker::add_trace(call.engine(), call.tenant(), trace));
    if (!id) {
        co_return fail(Errc::not_found, "Message not found");
    }
    co_return json_reply(R"({"success":true,"traceId":)" + json::quoted(*id) + "}", 201);
}

Result<TracePage> read_trace_page(const Call& call) {
    return read_page(call.query(), kDefaultTraces).transform([](const PageQuery& page) {
        return TracePage{page.limit, page.offset};
    });
}

Response get_names(Call& call) {
    QUEEN_TRY(const TracePage page, read_trace_page(call));
    co_return co_await call.report(broker::trace_names(call.engine(), call.tenant(), page));
}

Response get_by_name(Call& call) {
    const auto name = call.parameter("name");
    QUEEN_CHECK(check_name("name", name));
    QUEEN_TRY(const TracePage page, read_trace_page(call));
    co_return co_await call.report(
        broker::traces_by_name(call.engine(), call.tenant(), name, page));
}

Response get_of_message(Call& call) {
    QUEEN_TRY(const Uuid partition, read_id("partitionId", call.parameter("partitionId")));
    QUEEN_CHECK(check_partition(call, partition));
    const auto id = call.parameter("transactionId");
    QUEEN_CHECK(check_transaction_id("transactionId", id));
    QUEEN_TRY(const TracePage page, read_trace_page(call));
    co_return co_await call.report(
        broker::traces_of_message(call.engine(), call.tenant(), partition, id, page));
}

constexpr Route kTraceRoutes[] = {
    {"POST", "/api/v1/traces", Level::consume, post_trace, "trace failed"},
    {"GET", "/api/v1/traces/names", Level::read_only, get_names, "read failed"},
    {"GET", "/api/v1/traces/by-name/:name", Level::read_only, get_by_name, "read failed"},
    {"GET", "/api/v1/traces/:partitionId/:transactionId", Level::read_only, get_of_message,
     "read failed"},
};

} // namespace

std::span<const Route> traces_routes() {
    return kTraceRoutes;
}

} // namespace queen::http
