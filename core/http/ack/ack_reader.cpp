#include "http/ack/ack_reader.hpp"

#include "base/text/formatted.hpp"
#include "http/ack/ack_fields.hpp"
#include "http/parsing/request_names.hpp"

#include <algorithm>
#include <utility>

namespace queen::http {
namespace {

Result<BodyValue> parse_body(std::string_view body, RequestCheck* check) {
    if (body.size() > kMaxAckBodyBytes) {
        return fail(Errc::too_large, formatted("an acknowledgment body may have {} bytes, got {}",
                                               kMaxAckBodyBytes, body.size()));
    }
    return BodyValue::parse_object(body, check);
}

broker::AckRequest start_request(std::string_view tenant, BodyObject& root,
                                 BodyValue* next = nullptr) {
    if (next != nullptr) {
        *next = root["next"];
    }
    broker::AckRequest request;
    request.tenant = tenant;
    request.group = root.check(read_group(read_text(root, "consumerGroup")));
    return request;
}

void read_hold(BodyObject& ack, broker::AckItem& item) {
    if (!ack["hold"].given()) {
        return;
    }
    const std::string level = ack["hold"].text();
    if ((level != "partition" && level != "queue") || item.status != broker::AckStatus::postponed) {
        ack.reject(R"(hold must be "partition" or "queue", with the status postponed)");
    }
    item.hold = level == "queue" ? broker::AckItem::Hold::queue : broker::AckItem::Hold::partition;
}

Result<void> add_item(BodyValue value, broker::AckRequest& request) {
    if (!value.is(json::Kind::object)) {
        return fail(Errc::invalid_argument, "an acknowledgment is not an object");
    }
    BodyObject ack(value, {"transactionId", "partitionId", "leaseId", "status", "offset", "error",
                           "delayMs", "result", "retryLimit", "taskName", "errorType", "durationMs",
                           "waitMs", "hold", "started", "interrupted"});
    broker::AckItem& item = request.items.emplace_back();
    item.transaction_id = read_text(ack, "transactionId");
    item.partition_id = read_text(ack, "partitionId");
    item.lease_id = read_lease_id(read_text(ack, "leaseId"));
    read_ack_status(ack, item);
    item.offset = read_ack_offset(ack);
    read_ack_delay(ack, "delayMs", broker::kMaxAckDelay, item);
    item.error = read_reason(ack["error"]);
    read_ack_result(ack, item);
    read_ack_attempt(ack, item);
    read_hold(ack, item);
    item.started = ack["started"].boolean().value_or(true);
    item.interrupted =
        item.status == broker::AckStatus::postponed && ack["interrupted"].boolean().value_or(false);
    return ack.finish();
}

Result<void> add_lease_change(BodyValue value, std::string_view lease_id,
                              broker::AckRequest& request) {
    BodyObject fields(value, {"partitionId", "offset", "transactionId", "leaseMs"});
    broker::AckItem& item = request.items.emplace_back();
    item.partition_id = fields.required("partitionId");
    item.transaction_id = fields.string("transactionId");
    item.offset = read_ack_offset(fields);
    item.lease_id = lease_id;
    item.status = broker::AckStatus::extend;
    read_ack_delay(fields, "leaseMs", broker::kMaxHold, item);
    if (!item.delay) {
        fields.reject("leaseMs is required");
    }
    if (!item.offset && item.transaction_id.empty()) {
        fields.reject("offset or transactionId is required");
    }
    return fields.finish();
}

} // namespace

Result<broker::AckRequest> read_lease_changes(std::string_view tenant, std::string_view lease_id,
                                              std::string_view body) {
    constexpr std::size_t kMaxMessages = 10'000; // the largest batch
    BodyObject root(parse_body(body, nullptr), {"consumerGroup", "messages"});
    auto request = start_request(tenant, root);
    const std::string lease = read_lease_id(lease_id);
    if (lease.empty() || !root["messages"].given()) {
        root.reject(lease.empty() ? "the lease id is empty" : "messages is required");
    }
    root.each("messages", kMaxMessages,
              [&](BodyValue message) { return add_lease_change(message, lease, request); });
    return root.finish(std::move(request));
}

Result<broker::AckRequest> read_ack(std::string_view tenant, std::string_view body,
                                    RequestCheck* check, BodyValue* next) {
    const auto value = parse_body(body, check);
    BodyObject root(value, {"consumerGroup", "next"});
    auto request = start_request(tenant, root, next);
    root.check(add_item(value.value_or(BodyValue()), request));
    return root.finish(std::move(request));
}

Result<broker::AckRequest> read_ack_batch(std::string_view tenant, std::string_view body,
                                          RequestCheck* check, BodyValue* next) {
    BodyObject root(parse_body(body, check), {"consumerGroup", "acknowledgments", "next"});
    auto request = start_request(tenant, root, next);
    const BodyValue items = root["acknowledgments"];
    if (!items.is(json::Kind::array)) {
        root.reject(items.given() ? "acknowledgments is not an array"
                                  : "acknowledgments is required");
    }
    for (const auto& item : items) {
        if (!root.ok()) {
            break;
        }
        if (item.index == 0) { // the items are large, and growing the vector would move them all
            constexpr std::size_t kMaxReserved = 1024;
            request.items.reserve(
                std::min(items.bytes().size() / item.value.bytes().size(), kMaxReserved));
        }
        if (const auto added = add_item(item.value, request); !added) {
            root.reject(formatted("item {}: {}", item.index, added.error().message));
        }
    }
    return root.finish(std::move(request));
}

} // namespace queen::http
