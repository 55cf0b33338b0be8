#include "base/text/text.hpp"
#include "broker/ack/ack.hpp"
#include "broker/messages/stored_message.hpp"
#include "broker/pop/first_deliveries.hpp"
#include "broker/pop/pop.hpp"
#include "broker/queues/redrive_origin.hpp"
#include "model/names.hpp"
#include "sqs/actions/action.hpp"
#include "sqs/actions/receipts.hpp"
#include "sqs/fifo.hpp"
#include "sqs/message.hpp"
#include "sqs/protocol/digest.hpp"
#include "sqs/state.hpp"

#include <Poco/Logger.h>

#include <algorithm>

namespace queen::sqs {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::int64_t kMaxMessages = 10;
constexpr std::int64_t kMaxWait = 20;
constexpr std::string_view kFirstReceive = "ApproximateFirstReceiveTimestamp";

struct Options {
    bool wants(std::string_view name) const {
        return std::ranges::count(system_names, name) + std::ranges::contains(system_names, "All");
    }

    std::int64_t max_messages = 1;
    seconds visibility{0}, wait{0};
    std::vector<std::string_view> system_names{}, attribute_filters{};
    std::string attempt_key{}; ///< of the state of a ReceiveRequestAttemptId; empty without one
};

struct Received {
    Receipt receipt;
    std::string group;
    std::int32_t attempt;
    Value output{};
    StringMap system_attributes{}; ///< the wanted ones
};

ApiResult<Options> read_options(const Call& call) {
    Input input(call.input);
    Options options;
    options.max_messages = input
                               .integer("MaxNumberOfMessages", 1, kMaxMessages,
                                        "Must be between 1 and 10, if provided.")
                               .value_or(1);
    options.visibility = seconds(input.integer("VisibilityTimeout", 0, kMaxVisibility.count())
                                     .value_or(call.queue->number("VisibilityTimeout")));
    options.wait = seconds(
        input.integer("WaitTimeSeconds", 0, kMaxWait, "Must be >= 0 and <= 20, if provided.")
            .value_or(call.queue->number("ReceiveMessageWaitTimeSeconds")));
    options.attribute_filters = input.strings("MessageAttributeNames");
    options.system_names = input.strings("MessageSystemAttributeNames");
    std::ranges::copy(input.strings("AttributeNames"), std::back_inserter(options.system_names));
    if (const auto id = read_token(input, "ReceiveRequestAttemptId"); id && call.queue->is_fifo()) {
        options.attempt_key = "received/" + to_string(call.queue->id) + "/" + std::string(*id);
    }
    input.check(call.queue->check_receivable());
    return input.status().transform([&options] { return std::move(options); });
}

broker::PopRequest to_pop(const Call& call, const Options& options) {
    broker::PopRequest request;
    request.tenant = call.tenant;
    request.queue = call.queue->name;
    request.group = kQueueModeGroup;
    request.batch = request.partitions = static_cast<std::int32_t>(options.max_messages);
    request.wait = options.wait.count() > 0;
    request.timeout = options.wait;
    request.creates_queue = false;
    request.dates_lost_deliveries = false; // set_first_receive() runs only on request
    request.lease_seconds =
        static_cast<std::int32_t>(std::max(options.visibility, seconds(1)).count());
    return request;
}

StringMap system_attributes(const Call& call, const broker::DeliveredMessage& stored,
                            std::string_view partition, const Message& message) {
    const bool fifo = call.queue->is_fifo();
    const auto origin = broker::origin_in(stored.headers);
    const auto appended = since_epoch<milliseconds>(stored.created_at);
    // A redriven message keeps its age, unless it is a FIFO message.
    const auto sent = fifo && origin ? appended : time_in_id(stored.id, appended);
    StringMap all{
        {"SenderId", std::string(stored.producer_sub.empty() ? kAccount : stored.producer_sub)},
        {"SentTimestamp", std::to_string(sent.count())},
        {"ApproximateReceiveCount",
         std::to_string(stored.attempt + (origin ? origin->deliveries : 0))},
        {std::string(kFirstReceive), std::to_string(since_epoch<milliseconds>().count())}};
    if (fifo || partition != kDefaultPartition) {
        all["MessageGroupId"] = partition;
    }
    if (fifo) {
        all["MessageDeduplicationId"] =
            origin ? to_string(stored.id) : std::string(to_deduplication_id(stored.transaction_id));
        all["SequenceNumber"] = sequence_number(stored.created_at, stored.offset);
    }
    if (origin) {
        all["DeadLetterQueueSourceArn"] = arn_of(call.region, origin->queue);
    }
    for (const auto& [name, attribute] : message.system_attributes) {
        all[name] = attribute.value;
    }
    return all;
}

Received describe_message(const Call& call, const Options& options, const Receipt& receipt,
                          const broker::DeliveredMessage& stored, std::string_view partition) {
    Message message = from_stored(
        stored.payload,
        options.system_names.empty() && options.attribute_filters.empty() ? "" : stored.headers);
    Received received{receipt, std::string(partition), stored.attempt};
    if (!options.system_names.empty()) {
        received.system_attributes = system_attributes(call, stored, partition, message);
        std::erase_if(received.system_attributes,
                      [&options](const auto& each) { return !options.wants(each.first); });
    }
    Value& out = received.output;
    out.add_string("MessageId", to_string(stored.id));
    out.add_string("ReceiptHandle", encode_receipt(receipt, call.queue->id));
    out.add_string("MD5OfBody", to_hex(md5(message.body)));
    out.add_string("Body", std::move(message.body));
    filter_attributes(message.attributes, options.attribute_filters);
    if (!message.attributes.empty()) {
        out.add_string("MD5OfMessageAttributes", digest_of(message.attributes));
        write_attributes(out.add("MessageAttributes", Value::Kind::object), message.attributes);
    }
    return received;
}

/// Pops, and keeps the lease unless the response is lost.
Task<ApiResult<std::vector<Received>>> take_messages(Call& call, const Options& options) {
    std::stop_token client_gone;
    if (options.wait.count() > 0) {
        const std::stop_source source;
        client_gone = source.get_token();
        call.exchange.watch([source] { source.request_stop(); });
    }
    QUEEN_TRY(auto delivery, call.engine.pop.pop(to_pop(call, options), std::move(client_gone)));

    std::vector<Received> messages;
    std::string damage;
    Receipt receipt{
        {}, Offset{0}, parse_uuid(delivery.lease_id()).value_or(Uuid{}), since_epoch<seconds>()};
    for (std::size_t i = 0; i < delivery.partitions(); ++i) {
        const auto partition = delivery.partition(i);
        receipt.partition_id = partition.id;
        const auto visit = [&](const broker::DeliveredMessage& message) {
            receipt.offset = message.offset;
            messages.push_back(describe_message(call, options, receipt, message, partition.name));
        };
        for (const std::string& problem : delivery.read(i, visit)) {
            Poco::Logger::get("sqs").error(damage = problem);
        }
    }
    // Damaged messages stay leased, so that the next receives reach the others.
    delivery.confirm(delivery.partitions());
    if (messages.empty() && !damage.empty()) {
        co_return fail(kInternalFailure, damage);
    }
    call.undelivered = [sent = std::make_shared<broker::Delivery>(std::move(delivery))] {
        sent->release();
    };
    co_return messages;
}

/// Only the database knows when a redelivered message was first received. If it cannot be asked,
/// the approximation stays: the present.
Task<> set_first_receive(Call& call, std::vector<Received>& messages) {
    std::vector<Received*> redelivered;
    std::vector<Uuid> partitions;
    std::vector<Offset> offsets;
    for (Received& message : messages) {
        if (message.attempt > 1) {
            redelivered.push_back(&message);
            partitions.push_back(message.receipt.partition_id);
            offsets.push_back(message.receipt.offset);
        }
    }
    const auto found = co_await broker::read_first_deliveries(
        call.engine.database, kQueueModeGroup, std::move(partitions), std::move(offsets));
    for (const broker::FirstDelivery& first : found) {
        redelivered.at(first.index)->system_attributes[std::string(kFirstReceive)] =
            std::to_string(since_epoch<milliseconds>(first.at).count());
    }
}

/// @return whether every message was still in flight
Task<bool> restart_timeouts(Call& call, const Options& options,
                            const std::vector<Received>& messages) {
    broker::AckRequest request{call.tenant, std::string(kQueueModeGroup), {}};
    for (const Received& message : messages) {
        request.items.push_back(extension_of(message.receipt, options.visibility));
    }
    const auto results = co_await call.engine.acks.ack(request);
    co_return std::ranges::all_of(results,
                                  [](const auto& ack) { return ack.success && !ack.noop; });
}

/// Without the record, a repeated attempt is only a new receive, so a failure is not an error.
Task<> record_attempt(Call& call, const Options& options, const std::vector<Received>& messages) {
    Value record{.kind = Value::Kind::list};
    for (const Received& message : messages) {
        Value& entry = record.add({}, Value::Kind::object);
        entry.add_string("handle", encode_receipt(message.receipt, call.queue->id));
        entry.add_string("group", message.group);
        entry.add_number("attempt", message.attempt);
    }
    std::ignore = co_await put_state(call.engine, call.tenant, options.attempt_key, record,
                                     kDeduplicationWindow);
}

/// The messages of an earlier receive with the same attempt id, if all are still in flight.
Task<Result<std::vector<Received>>> repeat_attempt(Call& call, const Options& options) {
    QUEEN_TRY(const auto record, get_state(call.engine, call.tenant, options.attempt_key));
    std::vector<Received> messages;
    for (std::size_t i = 0; record && i < record->children.size(); ++i) {
        Input entry(record->children[i]);
        if (const auto receipt = decode_receipt(entry.required("handle"), call.queue->id)) {
            const auto attempt = entry.integer("attempt", 1, INT32_MAX).value_or(1);
            messages.push_back({*receipt, std::string(entry.required("group")),
                                static_cast<std::int32_t>(attempt)});
        }
    }
    if (messages.empty()) {
        co_return messages;
    }
    // The ack also proves that the partitions are the tenant's.
    const bool in_flight = co_await restart_timeouts(call, options, messages);
    if (!in_flight) {
        messages.clear();
    }
    for (Received& message : messages) {
        const auto visit = [&](broker::DeliveredMessage stored) {
            stored.attempt = message.attempt;
            message = describe_message(call, options, message.receipt, stored, message.group);
        };
        QUEEN_CHECK(broker::visit_message(call.engine, message.receipt.partition_id,
                                          message.receipt.offset, visit));
    }
    co_return messages;
}

Response receive_message(Call& call) {
    QUEEN_TRY(const Options options, read_options(call));
    std::vector<Received> messages;
    if (!options.attempt_key.empty()) {
        QUEEN_TRY(messages, repeat_attempt(call, options));
    }
    if (messages.empty()) {
        QUEEN_TRY(messages, take_messages(call, options));
        if (!messages.empty() && !options.attempt_key.empty()) {
            co_await record_attempt(call, options, messages);
        }
    }
    if (options.wants(kFirstReceive)) {
        co_await set_first_receive(call, messages);
    }
    if (!messages.empty() && options.visibility.count() == 0) {
        // A lease lasts at least a second. If ending it fails, the messages come back then.
        co_await restart_timeouts(call, options, messages);
    }
    Value output;
    Value& list = output.add("Messages", Value::Kind::list);
    for (Received& message : messages) {
        message.output.add_map("Attributes", message.system_attributes);
        list.children.push_back(std::move(message.output));
    }
    co_return output;
}

constexpr Action kReceiveActions[] = {
    {"ReceiveMessage", auth::Level::consume, Action::Target::messages, receive_message},
};

} // namespace

std::span<const Action> receive_actions() {
    return kReceiveActions;
}

} // namespace queen::sqs
