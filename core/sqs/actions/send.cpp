#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "model/names.hpp"
#include "sqs/actions/batch.hpp"
#include "sqs/fifo.hpp"
#include "sqs/message.hpp"
#include "sqs/protocol/characters.hpp"
#include "sqs/protocol/digest.hpp"

#include <algorithm>

namespace queen::sqs {
namespace {

using broker::PushStatus;

constexpr std::int64_t kMaxDelay = 900;
constexpr std::string_view kWrongQueueType =
    "The request include parameter that is not valid for this queue type.";

struct Outgoing {
    Message message;
    std::string_view group{};
    std::string deduplication_id{};
    std::chrono::seconds delay{0};
    // What the push item points to.
    std::string payload{}, headers{};
};

/// An error in here fails a whole batch, as on AWS.
ApiResult<Outgoing> read_entry(const Value& entry, const Queue& queue, bool batch) {
    Input input(entry);
    Outgoing out{read_message(input)};
    const auto group = read_token(input, "MessageGroupId");
    const auto id = read_token(input, "MessageDeduplicationId");
    const auto delay =
        input.integer("DelaySeconds", 0, kMaxDelay, "DelaySeconds must be >= 0 and <= 900.");
    out.group = group.value_or(kDefaultPartition);
    if (out.group == "." || out.group == "..") {
        input.reject(
            invalid_value("MessageGroupId", out.group, "It is not a valid partition name."));
    }
    if (!queue.is_fifo()) {
        out.delay = std::chrono::seconds(delay.value_or(queue.number("DelaySeconds")));
        if (id) {
            input.reject(invalid_value("MessageDeduplicationId", *id, kWrongQueueType));
        }
    } else if (!group) {
        input.reject({batch ? kInvalidParameterValue : kMissingParameter,
                      missing_parameter("MessageGroupId").message});
    } else if (delay > 0) {
        input.reject(invalid_value("DelaySeconds", std::to_string(*delay), kWrongQueueType));
    } else if (id || queue.attribute("ContentBasedDeduplication") == "true") {
        out.deduplication_id = id ? std::string(*id) : to_hex(sha256(out.message.body));
    } else {
        input.reject({kInvalidParameterValue,
                      "The queue should either have ContentBasedDeduplication enabled or "
                      "MessageDeduplicationId provided explicitly"});
    }
    return input.status().transform([&out] { return std::move(out); });
}

/// Checks what fails only this entry, and returns the digests of its result.
ApiResult<Value> check_message(const Message& message, const Queue& queue, bool batch) {
    if (const auto limit = queue.number("MaximumMessageSize");
        std::cmp_greater(message.size(), limit)) {
        return fail(
            kInvalidParameterValue,
            formatted("One or more parameters {}. Reason: Message must be shorter than {} bytes.",
                      batch ? "cannot be validated" : "are invalid", limit));
    }
    if (!is_allowed_text(message.body)) {
        return fail(kInvalidMessageContents,
                    "The message body has an invalid character. The allowed characters are #x9 | "
                    "#xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF");
    }
    Value result;
    result.add_string("MD5OfMessageBody", to_hex(md5(message.body)));
    if (!message.attributes.empty()) {
        result.add_string("MD5OfMessageAttributes", digest_of(message.attributes));
    }
    if (!message.system_attributes.empty()) {
        result.add_string("MD5OfMessageSystemAttributes", digest_of(message.system_attributes));
    }
    return result;
}

broker::PushItem to_push_item(Outgoing& out, const Call& call) {
    if (const auto trace = call.request.header("x-amzn-trace-id"); !trace.empty()) {
        out.message.system_attributes.try_emplace(
            std::string(kTraceAttribute), MessageAttribute{"String", to_allowed_text(trace)});
    }
    out.payload = to_payload(out.message.body);
    out.headers = to_headers(out.message);
    return {.queue = call.queue->name,
            .partition = std::string(out.group),
            .transaction_id =
                call.queue->is_fifo() ? to_transaction_id(*call.queue, out.deduplication_id) : "",
            .payload = out.payload,
            .headers = out.headers,
            .delay = out.delay};
}

void complete(ApiResult<Value>& result, const broker::PushItemResult& pushed, const Queue& queue) {
    if (pushed.status == PushStatus::error || pushed.status == PushStatus::failed) {
        result = fail(ApiError(Error{pushed.cause, pushed.error, {}}));
        return;
    }
    // The original of a duplicate may have been deleted, and a spooled message has no offset yet.
    static Uuid7 ids;
    result->add_string("MessageId",
                       to_string(pushed.message_id.known() ? pushed.message_id : ids.next()));
    if (queue.is_fifo()) {
        const WallTime time =
            pushed.status == PushStatus::queued ? pushed.created_at : SystemClock::wall();
        result->add_string("SequenceNumber",
                           sequence_number(time, pushed.offset.value_or(Offset{0})));
    }
}

Task<ApiResult<Results>> send(Call& call, Entries entries) {
    const Queue& queue = *call.queue;
    std::vector<Outgoing> messages;
    messages.reserve(entries.all.size());
    std::size_t bytes = 0;
    for (const Value& entry : entries.all) {
        QUEEN_TRY(Outgoing out, read_entry(entry, queue, entries.batch));
        QUEEN_CHECK(check_names_fit(call.tenant, queue.name, out.group));
        bytes += out.message.size();
        messages.push_back(std::move(out));
    }
    if (entries.batch && bytes > kMaxMessageBytes) {
        co_return fail(
            kBatchRequestTooLong,
            formatted("Batch requests cannot be longer than 1048576 bytes. You have sent {} bytes.",
                      bytes));
    }

    Results results;
    broker::PushRequest request{call.tenant, {}, nullptr, call.key_id};
    for (Outgoing& out : messages) {
        if (results.emplace_back(check_message(out.message, queue, entries.batch))) {
            request.items.push_back(to_push_item(out, call));
        }
    }
    const bool queue_wide = queue.is_fifo() && queue.attribute("DeduplicationScope") == "queue";
    auto push =
        queue_wide ? push_once(call.engine, queue, request) : broker::push(call.engine, request);
    QUEEN_TRY(const auto pushed, std::move(push));
    if (std::ranges::contains(pushed, Errc::not_found, &broker::PushItemResult::cause)) {
        co_return fail(no_such_queue()); // it was deleted since it was cached
    }
    auto next = pushed.begin();
    for (auto& result : results) {
        if (result) {
            complete(result, *next++, queue);
        }
    }
    co_return results;
}

constexpr Action kSendActions[] = {
    {"SendMessage", auth::Level::write_only, Action::Target::messages, single<send>},
    {"SendMessageBatch", auth::Level::write_only, Action::Target::messages, batch<send>},
};

} // namespace

std::span<const Action> send_actions() {
    return kSendActions;
}

} // namespace queen::sqs
