#include "http/messaging/transaction_reader.hpp"

#include "base/text.hpp"
#include "http/messaging/ack_fields.hpp"
#include "http/messaging/position_reader.hpp"
#include "http/parsing/request_names.hpp"
#include "model/names.hpp"

#include <utility>

namespace queen::http {
namespace {

using json::Kind;

/// Adds the position of an operation, and of one of its items, to an error.
tl::unexpected<Error> fail_at(std::size_t operation, std::optional<std::size_t> item,
                              const std::string& message, Errc code = Errc::invalid_argument) {
    return fail(code, "operation " + std::to_string(operation) +
                          (item ? ", item " + std::to_string(*item) : "") + ": " + message);
}

tl::unexpected<Error> too_many_items() {
    return fail(Errc::too_large, "more than " + std::to_string(kMaxTransactionItems) +
                                     " messages and acks in one transaction");
}

tl::unexpected<Error> unknown_type(const std::string& type) {
    const bool misplaced = type == "kv" || type == "timer" || type == "timers";
    return fail(Errc::invalid_argument,
                "segments transaction supports only push and ack operations, got `" + type + "`" +
                    (misplaced ? "; put kv and timers in their own top-level arrays" : ""));
}

Result<void> add_push(BodyObject& fields, TransactionBody& body) {
    broker::PushItem& item = body.request.pushes.emplace_back();
    body.order.push_back(TransactionBody::Kind::push);
    const std::string queue = read_text(fields, "queue");
    const std::string partition = read_text(fields, "partition");
    item.transaction_id = read_text(fields, "transactionId");
    if (!fields["queue"].given()) {
        fields.reject("queue is missing");
    }
    item.queue = fields.check(read_queue(queue));
    item.partition = fields.check(read_partition(partition));
    fields.check(check_fit(body.request.tenant, item.queue, {}, item.partition));
    if (fields["transactionId"].given()) {
        fields.check(check_transaction_id("transactionId", item.transaction_id));
    }
    item.payload = read_payload(fields);
    item.trace_id = parse_uuid(fields["traceId"].text()).value_or(Uuid{});
    return fields.finish();
}

Result<void> add_ack(BodyObject& fields, TransactionBody& body) {
    auto& [item, group] = body.request.acks.emplace_back();
    body.order.push_back(TransactionBody::Kind::ack);
    item.transaction_id = read_text(fields, "transactionId");
    item.partition_id = read_text(fields, "partitionId");
    group = read_text(fields, "consumerGroup");
    item.lease_id = read_lease_id(read_text(fields, "leaseId"));
    if (item.transaction_id.empty() && !fields["offset"].given()) {
        fields.reject("transactionId is missing");
    }
    if (item.partition_id.empty()) {
        fields.reject("partitionId is missing");
    }
    group = fields.check(read_group(group));
    item.offset = read_ack_offset(fields);
    read_ack_status(fields, item);
    item.error = read_reason(fields["error"]);
    return fields.finish();
}

Result<void> add_items(std::size_t operation, BodyValue items, TransactionBody& body) {
    if (!items.is(Kind::array)) {
        return fail_at(operation, {}, "items is not an array");
    }
    for (const auto& item : items) {
        if (!item.value.is(Kind::object)) {
            return fail_at(operation, item.index, "is not an object");
        }
        if (body.order.size() == kMaxTransactionItems) {
            return too_many_items();
        }
        BodyObject fields(item.value,
                          {"queue", "partition", "transactionId", "payload", "data", "traceId"});
        if (const auto added = add_push(fields, body); !added) {
            return fail_at(operation, item.index, added.error().message, added.error().code);
        }
    }
    return {};
}

Result<void> add_operation(std::size_t index, BodyValue value, TransactionBody& body) {
    if (!value.is(Kind::object)) {
        return fail_at(index, {}, "is not an object");
    }
    BodyObject fields(value, {"type", "transactionId", "partitionId", "leaseId", "consumerGroup",
                              "status", "offset", "error", "items", "queue", "partition", "payload",
                              "data", "traceId"});
    if (!fields["type"].is(Kind::string)) {
        return fail(Errc::invalid_argument,
                    "every transaction operation needs a type of push or ack");
    }
    const std::string type = fields["type"].text();
    if (type != "push" && type != "ack") {
        return unknown_type(type);
    }
    if (type == "push" && fields["items"].given()) {
        return add_items(index, fields["items"], body);
    }
    if (body.order.size() == kMaxTransactionItems) {
        return too_many_items();
    }
    if (const auto added = type == "push" ? add_push(fields, body) : add_ack(fields, body);
        !added) {
        return fail_at(index, {}, added.error().message, added.error().code);
    }
    return {};
}

std::vector<std::string> read_required_leases(BodyObject& root) {
    std::vector<std::string> leases;
    for (const auto& lease : root["requiredLeases"]) {
        if (lease.value.given() && !lease.value.is(Kind::string)) {
            root.reject("requiredLeases must contain only strings");
            break;
        }
        if (auto id = read_lease_id(lease.value.text()); !id.empty()) {
            leases.push_back(std::move(id));
        }
    }
    return leases;
}

} // namespace

tl::expected<TransactionBody, TransactionRefusal>
read_transaction(std::string_view tenant, std::shared_ptr<const std::string> body,
                 const settings::TimerSettings& timers, RequestCheck* check) {
    const BodyObject::Names arrays{"operations", "requiredLeases", "kv", "timers", "positions"};
    BodyObject root(BodyValue::parse_object(*body, check), arrays);
    for (const std::string_view name : arrays) {
        if (root[name].given() && !root[name].is(Kind::array)) {
            root.reject(std::string(name) + " is not an array");
        }
    }
    TransactionBody read;
    read.request.tenant = tenant;
    read.request.hold = std::move(body);
    for (const auto& operation : root["operations"]) {
        if (!root.ok()) {
            break;
        }
        root.check(add_operation(operation.index, operation.value, read));
    }
    read.request.required_leases = read_required_leases(root);
    if (root.ok()) {
        auto ops = read_timer_ops(tenant, root["timers"], timers);
        if (!ops) {
            return tl::unexpected(
                TransactionRefusal{{Errc::invalid_argument, ops.error().detail, {}}, ops.error()});
        }
        read.request.timers = std::move(*ops);
    }
    read.request.positions = read_position_ops(tenant, root);
    read.kv = root["kv"].given() ? root["kv"].bytes() : std::string_view();
    if (!root["operations"].given() && !root["kv"].given() && !root["timers"].given() &&
        !root["positions"].given()) {
        root.reject("transaction requires an operations array (or a top-level kv/timers array)");
    }
    if (!root.ok()) {
        return tl::unexpected(TransactionRefusal{root.finish().error()});
    }
    return read;
}

} // namespace queen::http
