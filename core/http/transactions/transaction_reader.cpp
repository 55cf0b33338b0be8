#include "http/transactions/transaction_reader.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "http/ack/ack_fields.hpp"
#include "http/jobs/job_options.hpp"
#include "http/parsing/message_headers.hpp"
#include "http/parsing/request_names.hpp"
#include "http/transactions/position_reader.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <span>
#include <utility>

namespace queen::http {
namespace {

using json::Kind;

/// Adds the position of an operation, and of one of its items, to an error.
std::unexpected<Error> fail_at(std::size_t operation, std::optional<std::size_t> item,
                               const std::string& message, Errc code = Errc::invalid_argument) {
    return fail(code, formatted("operation {}{}: {}", operation,
                                item ? ", item " + std::to_string(*item) : "", message));
}

std::unexpected<Error> too_many_items() {
    return fail(Errc::too_large, formatted("more than {} messages and acks in one transaction",
                                           kMaxTransactionItems));
}

std::unexpected<Error> unknown_type(const std::string& type) {
    const bool misplaced = type == "kv" || type == "timer" || type == "timers";
    return fail(Errc::invalid_argument,
                "segments transaction supports only push and ack operations, got `" + type + "`" +
                    (misplaced ? "; put kv and timers in their own top-level arrays" : ""));
}

Result<void> add_push(BodyObject& fields, const JobOptionReader& options, TransactionBody& body) {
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
    item.headers = fields.check(read_headers(fields["headers"].bytes()));
    item.trace_id = parse_uuid(fields["traceId"].text()).value_or(Uuid{});
    fields.check(options.read(item, true));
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
    read_ack_delay(fields, "delayMs", broker::kMaxAckDelay, item);
    item.error = read_reason(fields["error"]);
    read_ack_result(fields, item);
    read_ack_attempt(fields, item);
    return fields.finish();
}

/// The elements of `items` must be objects, whatever the type of the operation.
Result<std::vector<BodyValue>> list_items(std::size_t operation, BodyValue array,
                                          std::size_t room) {
    std::vector<BodyValue> items;
    for (const auto& item : array.is(Kind::array) ? array : BodyValue()) {
        if (!item.value.is(Kind::object)) {
            return fail_at(operation, item.index, "is not an object");
        }
        if (item.index == room) {
            return too_many_items();
        }
        items.push_back(item.value);
    }
    return items;
}

Result<void> add_items(std::size_t operation, std::span<const BodyValue> items,
                       TransactionBody& body, RequestCheck* check) {
    for (std::size_t i = 0; i < items.size(); ++i) {
        JobOptionReader options(check);
        BodyObject fields(
            items[i],
            {"queue", "partition", "transactionId", "payload", "data", "traceId", "headers"},
            options.collector());
        if (const auto added = add_push(fields, options, body); !added) {
            return fail_at(operation, i, added.error().message, added.error().code);
        }
    }
    return {};
}

Result<void> add_operation(std::size_t index, BodyValue value, TransactionBody& body,
                           RequestCheck* check) {
    if (!value.is(Kind::object)) {
        return fail_at(index, {}, "is not an object");
    }
    JobOptionReader options(check);
    BodyObject fields(value,
                      {"type",       "transactionId", "partitionId", "leaseId",    "consumerGroup",
                       "status",     "offset",        "error",       "items",      "queue",
                       "partition",  "payload",       "data",        "traceId",    "delayMs",
                       "headers",    "result",        "taskName",    "retryLimit", "errorType",
                       "durationMs", "waitMs"},
                      options.collector());
    for (const std::string_view name : {"delayMs", "taskName"}) { // an ack has these too
        options.add(name, fields[name].bytes());
    }
    const std::size_t room = kMaxTransactionItems - body.order.size();
    const auto items = list_items(index, fields["items"], room);
    if (!items) {
        return fail(items.error());
    }
    if (!fields["type"].is(Kind::string)) {
        return fail(Errc::invalid_argument,
                    "every transaction operation needs a type of push or ack");
    }
    const std::string type = fields["type"].text();
    if (type != "push" && type != "ack") {
        return unknown_type(type);
    }
    if (type == "push" && fields["items"].given()) {
        return fields["items"].is(Kind::array) ? add_items(index, *items, body, check)
                                               : fail_at(index, {}, "items is not an array");
    }
    if (room == 0) {
        return too_many_items();
    }
    if (const auto added = type == "push" ? add_push(fields, options, body) : add_ack(fields, body);
        !added) {
        return fail_at(index, {}, added.error().message, added.error().code);
    }
    return {};
}

Result<void> read_operations(BodyValue array, TransactionBody& body, RequestCheck* check) {
    body.request.pushes.clear();
    body.request.acks.clear();
    body.order.clear();
    for (const auto& operation : array) {
        if (auto added = add_operation(operation.index, operation.value, body, check); !added) {
            return added;
        }
    }
    return {};
}

Result<std::vector<std::string>> read_required_leases(BodyValue array) {
    std::vector<std::string> leases;
    for (const auto& lease : array) {
        if (lease.value.given() && !lease.value.is(Kind::string)) {
            return fail(Errc::invalid_argument, "requiredLeases must contain only strings");
        }
        if (auto id = read_lease_id(lease.value.text()); !id.empty()) {
            leases.push_back(std::move(id));
        }
    }
    return leases;
}

} // namespace

std::expected<TransactionBody, TransactionRefusal>
read_transaction(std::string_view tenant, std::shared_ptr<const std::string> body,
                 const settings::TimerSettings& timers, RequestCheck* check) {
    const BodyObject::Names arrays{"operations", "requiredLeases", "kv", "timers", "positions"};
    const auto value = BodyValue::parse_object(*body, check);
    BodyObject root(value, arrays);
    TransactionBody read;
    read.request.tenant = tenant;
    read.request.hold = std::move(body);
    // A repeated array replaces the earlier one, but both must be valid.
    for (const auto& [index, name, array] : value.value_or(BodyValue())) {
        if (array.given() && !array.is(Kind::array) && std::ranges::contains(arrays, name)) {
            root.reject(std::string(name) + " is not an array");
        } else if (name == "operations") {
            root.check(read_operations(array, read, check));
        } else if (name == "requiredLeases") {
            read.request.required_leases = root.check(read_required_leases(array));
        } else if (name == "timers") {
            auto ops = read_timer_ops(tenant, array, timers, check);
            if (!ops) {
                return std::unexpected(TransactionRefusal{
                    {Errc::invalid_argument, ops.error().detail, {}}, ops.error()});
            }
            read.request.timers = std::move(*ops);
        }
        if (!root.ok()) {
            break;
        }
    }
    read.request.positions = read_position_ops(tenant, root);
    read.kv = root["kv"].given() ? root["kv"].bytes() : std::string_view();
    if (!root["operations"].given() && !root["kv"].given() && !root["timers"].given() &&
        !root["positions"].given()) {
        root.reject("transaction requires an operations array (or a top-level kv/timers array)");
    }
    if (!root.ok()) {
        return std::unexpected(TransactionRefusal{root.finish().error()});
    }
    return read;
}

} // namespace queen::http
