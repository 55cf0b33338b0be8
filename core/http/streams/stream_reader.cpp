#include "http/streams/stream_reader.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "http/ack/ack_fields.hpp"
#include "http/parsing/body_object.hpp"
#include "http/parsing/request_names.hpp"
#include "http/push/push_reader.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <cmath>
#include <limits>

namespace queen::http {
namespace {

/// A key and two UUIDs must fit into PostgreSQL's index entry of 2,704 bytes.
constexpr std::size_t kMaxStateKeyBytes = 2600;
constexpr std::size_t kMaxElements = kMaxPushItems;
/// Partitions in one claim or one page.
constexpr std::int32_t kMaxStreamPartitions = 1000;
constexpr std::int32_t kMaxClaimSeconds = 604800;

/// Unlike names, keys may contain control characters: the clients use them as separators.
Result<std::string> read_state_key(const std::string& name, BodyValue field) {
    std::string key = field.text();
    if (!field.is(json::Kind::string) || key.contains('\0')) {
        return fail(Errc::invalid_argument, name + " must be a string without NUL");
    }
    if (key.size() > kMaxStateKeyBytes) {
        return fail(Errc::too_large, formatted("{} exceeds {} bytes", name, kMaxStateKeyBytes));
    }
    return key;
}

std::optional<std::int64_t> whole_millis(std::optional<double> time) {
    constexpr double kLimit = 9e18; // within int64
    if (!time) {
        return std::nullopt;
    }
    return static_cast<std::int64_t>(std::clamp(*time, -kLimit, kLimit));
}

std::string read_stream_name(BodyObject& object, std::string_view field) {
    auto name = object.required(field);
    object.check(check_name(field, name));
    return name;
}

std::int32_t read_cycle_count(BodyObject& object, const std::string& name, std::int32_t fallback,
                              std::int32_t max) {
    const double count = object.number(name).value_or(fallback);
    if (count < 0 || count > max || count != std::floor(count)) {
        object.reject(formatted("{} must be a whole number from 0 to {}", name, max));
        return fallback;
    }
    return static_cast<std::int32_t>(count);
}

std::string read_consumer_group(BodyObject& object) {
    return object.string("consumer_group").empty() ? std::string(kQueueModeGroup)
                                                   : read_stream_name(object, "consumer_group");
}

Result<void> add_state_op(BodyValue json, broker::StreamCycle& cycle) {
    BodyObject op(json, {"type", "key", "value"});
    const auto type = op.required("type");
    auto& change = cycle.changes[op.check(read_state_key("key", op["key"]))];
    if (type == "upsert") {
        const BodyValue value = op["value"];
        change = broker::StateValue{std::string(value.given() ? value.bytes() : "null"),
                                    whole_millis(value["windowEnd"].number())};
    } else if (type == "delete") {
        change.reset();
    } else {
        op.reject(R"(type must be "upsert" or "delete")");
    }
    return op.finish();
}

Result<void> add_cycle_push(BodyValue json, broker::TransactionRequest& transaction) {
    BodyObject fields(
        json, {"queue", "partition", "payload", "data", "transactionId", "messageId", "traceId"});
    broker::PushItem& item = transaction.pushes.emplace_back();
    item.queue = read_stream_name(fields, "queue");
    item.partition = fields.check(read_partition(fields.string("partition")));
    fields.check(check_fit(transaction.tenant, item.queue, {}, item.partition));
    item.transaction_id = fields.string("transactionId");
    if (!item.transaction_id.empty()) {
        fields.check(check_transaction_id("transactionId", item.transaction_id));
    }
    if (fields["messageId"].given()) {
        item.message_id = fields.uuid("messageId");
    }
    item.trace_id = parse_uuid(fields["traceId"].text()).value_or(Uuid{});
    item.payload = read_payload(fields);
    return fields.finish();
}

Result<void> add_cycle_ack(BodyValue json, CycleBody& body) {
    BodyObject fields(json, {"transactionId", "offset", "leaseId", "status", "count", "error"});
    broker::AckItem item;
    item.partition_id = to_string(body.cycle.partition_id);
    item.offset = read_ack_offset(fields);
    // The ack of a claim's empty batch names no message.
    const bool optional = item.offset || fields["count"].bytes() == "0";
    item.transaction_id =
        optional ? fields.string("transactionId") : fields.required("transactionId");
    item.lease_id = read_lease_id(fields.required("leaseId"));
    fields.string("status"); // rejects other kinds with the message of the stream routes
    read_ack_status(fields, item);
    // Treating an unknown word as failed would store the output and redeliver the input.
    if (!item.unknown_word.empty()) {
        fields.reject(bad_ack_status().message);
    }
    if (!fields.string("error").empty()) {
        item.error = read_reason(fields["error"]);
    }
    body.cycle.ack_count =
        read_cycle_count(fields, "count", 0, std::numeric_limits<std::int32_t>::max());
    body.transaction.acks.push_back({std::move(item), body.cycle.group});
    return fields.finish();
}

} // namespace

Result<broker::StreamQuery> read_stream_query(std::string_view body) {
    BodyObject root(body, {"name", "source_queue", "sink_queue", "config_hash", "reset"});
    broker::StreamQuery query;
    query.name = read_stream_name(root, "name");
    query.source_queue = read_stream_name(root, "source_queue");
    query.config_hash = read_stream_name(root, "config_hash");
    query.sink_queue = root.check(read_label("sink_queue", root.string("sink_queue")));
    query.reset = root.boolean("reset", false);
    return root.finish(std::move(query));
}

Result<broker::StateFilter> read_state_filter(std::string_view body) {
    BodyObject root(body, {"query_id", "partition_id", "keys", "key_prefix", "ripe_at_or_before"});
    broker::StateFilter filter;
    filter.query_id = root.uuid("query_id");
    filter.partition_id = root.uuid("partition_id");
    root.each("keys", kMaxElements, [&](BodyValue element) {
        return read_state_key("key", element).transform([&](std::string key) {
            filter.keys.push_back(std::move(key));
        });
    });
    if (root["key_prefix"].given()) {
        filter.key_prefix = root.check(read_state_key("key_prefix", root["key_prefix"]));
    }
    filter.ripe_at = whole_millis(root.number("ripe_at_or_before"));
    return root.finish(std::move(filter));
}

Result<broker::StatePartitions> read_state_partitions(std::string_view body) {
    BodyObject root(body, {"query_id", "after", "limit", "untouched_for_ms"});
    broker::StatePartitions page{root.uuid("query_id")};
    if (root["after"].given()) {
        page.after = root.uuid("after");
    }
    constexpr auto kAny = std::numeric_limits<std::int32_t>::max();
    page.limit = std::clamp(read_cycle_count(root, "limit", kMaxStreamPartitions, kAny), 1,
                            kMaxStreamPartitions);
    page.untouched = std::chrono::milliseconds(read_cycle_count(root, "untouched_for_ms", 0, kAny));
    return root.finish(page);
}

Result<broker::StreamClaim> read_stream_claim(std::string_view body) {
    BodyObject root(body, {"query_id", "partition_ids", "consumer_group", "lease_seconds"});
    broker::StreamClaim claim{root.uuid("query_id")};
    if (!root["partition_ids"].given()) {
        root.reject("partition_ids is required");
    }
    root.each("partition_ids", kMaxStreamPartitions, [&](BodyValue element) -> Result<void> {
        const auto id = parse_uuid(element.text());
        if (!id) {
            return fail(Errc::invalid_argument, "a partition id must be a UUID");
        }
        claim.partition_ids.push_back(*id);
        return {};
    });
    claim.group = read_consumer_group(root);
    claim.lease_seconds = read_cycle_count(root, "lease_seconds", 0, kMaxClaimSeconds);
    return root.finish(std::move(claim));
}

Result<CycleBody> read_cycle(std::string_view tenant, std::shared_ptr<const std::string> body) {
    BodyObject root(*body, {"query_id", "partition_id", "consumer_group", "state_ops", "push_items",
                            "ack", "release_lease"});
    CycleBody read;
    read.transaction.tenant = tenant;
    read.transaction.hold = std::move(body);
    read.cycle.query_id = root.uuid("query_id");
    read.cycle.partition_id = root.uuid("partition_id");
    read.cycle.release_lease = root.boolean("release_lease", true);
    root.each("state_ops", kMaxElements, [&](BodyValue op) {
        ++read.state_ops;
        return add_state_op(op, read.cycle);
    });
    root.each("push_items", kMaxElements,
              [&](BodyValue item) { return add_cycle_push(item, read.transaction); });
    read.cycle.group = read_consumer_group(root);
    if (root["ack"].given()) {
        if (const auto ok = add_cycle_ack(root["ack"], read); !ok) {
            root.reject("ack: " + ok.error().message, ok.error().code);
        }
    }
    return root.finish(std::move(read));
}

} // namespace queen::http
