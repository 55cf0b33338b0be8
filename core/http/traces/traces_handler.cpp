#include "http/parsing/body_object.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/parsing/request_names.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/handlers.hpp"
#include "http/routing/shared_read.hpp"
#include "ports/trace_store.hpp"

#include <algorithm>

namespace queen::http {
namespace {

// Guesses. Together with traces.max_rows they bound the size of the table.
constexpr std::size_t kMaxDataBytes = std::size_t{64} << 10;
constexpr std::size_t kMaxNames = 32;

constexpr std::int32_t kDefaultLimit = 100;

std::vector<std::string> read_names(BodyObject& body) {
    std::vector<std::string> names;
    const auto add = [&names](BodyValue name) -> Result<void> {
        if (!name.is(json::Kind::string)) {
            return fail(Errc::invalid_argument, "must be a string");
        }
        std::string text = name.text();
        if (text.empty() || std::ranges::find(names, text) != names.end()) {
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
    trace.names = read_names(body);
    if (!body["data"].given()) {
        body.reject("data is required");
    } else if (body["data"].bytes().size() > kMaxDataBytes) {
        body.reject("data is larger than " + std::to_string(kMaxDataBytes) + " bytes",
                    Errc::too_large);
    } else {
        trace.data = body["data"].bytes();
    }
    return body.finish(std::move(trace));
}

Reply added_reply(const Result<std::optional<std::string>>& id) {
    if (!id) {
        return error_reply(id.error(), "trace failed");
    }
    if (!*id) {
        return error_reply({Errc::not_found, "Message not found", {}});
    }
    return json_reply(R"({"success":true,"traceId":)" + json::quoted(**id) + "}", 201);
}

/// @param path_check the result of validating the path's parameters
void send_page(Call& call, const Result<void>& path_check,
               std::function<void(TraceStore&, TracePage, Done<std::string>)> read) {
    const auto page = path_check.and_then([&] { return read_page(call.query(), kDefaultLimit); });
    if (!page) {
        call.reply(error_reply(page.error()));
        return;
    }
    TraceStore& store = required(call.services().traces);
    reply_with_shared_read(call, [&store, page, read = std::move(read)](auto done) {
        read(store, {page->limit, page->offset}, broker::always(std::move(done)));
    });
}

} // namespace

void add_trace(const std::shared_ptr<Call>& call) {
    auto trace = read_trace(call->request().body);
    if (!trace) {
        call->reply(error_reply(trace.error()));
        return;
    }
    trace->broker = call->services().settings.server_id;
    TraceStore& store = required(call->services().traces);
    store.add(call->tenant(), std::move(*trace),
              [call](const auto& id) { call->guard([&] { call->reply(added_reply(id)); }); });
}

void trace_names(const std::shared_ptr<Call>& call) {
    send_page(*call, {}, [call](TraceStore& store, TracePage page, auto done) {
        store.names(call->tenant(), page, std::move(done));
    });
}

void traces_by_name(const std::shared_ptr<Call>& call) {
    const std::string name(call->parameter("name"));
    send_page(*call, check_name("name", name), [=](TraceStore& store, TracePage page, auto done) {
        store.by_name(call->tenant(), name, page, std::move(done));
    });
}

void traces_of_message(const std::shared_ptr<Call>& call) {
    const auto partition = read_id("partitionId", call->parameter("partitionId"));
    const std::string id(call->parameter("transactionId"));
    const auto valid =
        partition ? check_transaction_id("transactionId", id) : fail(partition.error());
    send_page(*call, valid, [=](TraceStore& store, TracePage page, auto done) {
        store.of_message(call->tenant(), *partition, id, page, std::move(done));
    });
}

} // namespace queen::http
