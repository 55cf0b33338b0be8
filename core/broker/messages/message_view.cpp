#include "broker/messages/message_view.hpp"

#include "base/text/text.hpp"
#include "model/encrypted_error.hpp"
#include "model/encryption.hpp"
#include "model/hash.hpp"
#include "model/headers.hpp"
#include "model/job_fields.hpp"

namespace queen::broker {
namespace {

// These write null for an unknown or empty value.

void write_id(json::Writer& out, std::string_view name, const Uuid& id) {
    id.known() ? out.key(name).string(to_string(id)) : out.key(name).null();
}

void write_text(json::Writer& out, std::string_view name, std::string_view text) {
    text.empty() ? out.key(name).null() : out.key(name).string(text);
}

/// In UTC, with milliseconds.
void write_time(json::Writer& out, std::string_view name, const std::optional<WallTime>& time) {
    std::string text = time ? format_micros(*time) : "";
    write_text(out, name, time ? text.erase(text.size() - 4, 3) : text);
}

void write_origin(json::Writer& out, const Frame& frame) {
    write_id(out, "traceId", frame.trace_id);
    write_text(out, "producerSub", frame.producer_sub);
}

/// The stored bytes are spliced in unchanged unless they are encrypted.
void write_payload(json::Writer& out, const Frame& frame, bool available, const Cipher* cipher) {
    std::string scratch;
    const auto payload = decrypt(available ? frame.payload : "", frame.encrypted, cipher, scratch);
    const auto [json, headers, options, wrapped] = detach_headers(payload.value_or(frame.payload));
    if (!payload) {
        out.key("undecryptable").boolean(true);
    }
    out.key("data").raw(json).key("payload").raw(json);
    if (!headers.empty()) {
        out.key("headers").raw(headers);
    }
    if (const std::string members = JobFields::of_members(options).members(); !members.empty()) {
        out.key("options").raw('{' + members + '}');
    }
    out.key("payloadAvailable").boolean(available).key("isEncrypted").boolean(frame.encrypted);
}

void write_partition(json::Writer& out, const PartitionState& state) {
    out.key("partitionId").string(to_string(state.partition_id));
    out.key("queuePath").string(state.queue + "/" + state.partition);
    out.key("queue").string(state.queue).key("partition").string(state.partition);
    out.key("namespace").string(state.name_space).key("task").string(state.task);
}

void write_progress(json::Writer& out, const Progress& progress) {
    out.key("status").string(name_of(progress.status));
    write_text(out, "queueStatus", progress.queue_mode ? name_of(*progress.queue_mode) : "");
    out.key("busStatus").begin_object();
    out.key("consumedBy").integer(static_cast<std::int64_t>(progress.consumed_by));
    out.key("totalGroups").integer(static_cast<std::int64_t>(progress.named_groups));
    out.end_object();
}

void write_deliveries(json::Writer& out, const PartitionState& state, Offset offset) {
    out.key("deliveries").begin_array();
    for (const GroupPosition& group : state.groups) {
        if (const auto found = group.unfinished.find(offset); found != group.unfinished.end()) {
            const UnfinishedDelivery& delivery = found->second;
            out.begin_object().key("consumerGroup").string(group.name);
            out.key("attempts").integer(delivery.attempts);
            out.key("failures").integer(delivery.failures).key("leaseExpiries");
            delivery.expiries ? out.integer(*delivery.expiries) : out.null();
            out.key("leased").boolean(delivery.leased);
            write_time(out, "visibleAt", delivery.visible_at);
            out.end_object();
        }
    }
    out.end_array();
}

void write_failure(json::Writer& out, const DeadLetter* letter, const Cipher* cipher) {
    out.key("errorMessage");
    letter != nullptr && letter->error ? out.string(readable_error(*letter->error, cipher))
                                       : out.null();
    out.key("retryCount").integer(letter != nullptr ? letter->retries : 0);
}

} // namespace

Frame frame_of(const DeadLetter& letter) {
    return {.message_id = letter.message_id,
            .trace_id = letter.trace_id,
            .transaction_id = letter.transaction_id,
            .producer_sub = letter.producer_sub,
            .payload = letter.payload,
            .encrypted = letter.encrypted};
}

void write_dead_letter(json::Writer& out, const DeadLetter& letter, const Cipher* cipher) {
    const Frame frame = frame_of(letter);
    out.begin_object().key("id").string(to_string(letter.id));
    write_id(out, "messageId", letter.message_id);
    out.key("transactionId").string(letter.transaction_id);
    out.key("partitionId").string(to_string(letter.partition_id));
    out.key("queue").string(letter.queue).key("partition").string(letter.partition);
    for (const auto& [name, value] : {std::pair{"timerKey", &letter.timer_key},
                                      {"jobId", &letter.job_id},
                                      {"taskName", &letter.task},
                                      {"errorType", &letter.error_type}}) {
        if (*value) {
            out.key(name).string(**value);
        }
    }
    out.key("consumerGroup").string(letter.group).key("offset").integer(letter.offset.value());
    write_failure(out, &letter, cipher);
    write_origin(out, frame);
    // In the Queen MQ API, both are the time of the failure.
    write_time(out, "createdAt", letter.failed_at);
    write_time(out, "failedAt", letter.failed_at);
    write_payload(out, frame, letter.available, cipher);
    out.end_object();
}

void write_message(json::Writer& out, const MessageSlice& slice, Offset offset, const Frame* frame,
                   bool with_payload, const Cipher* cipher) {
    const Frame shown = frame != nullptr ? *frame : Frame{};
    const Progress progress = progress_of(*slice.partition, offset);
    out.begin_object();
    write_id(out, "id", shown.message_id);
    write_text(out, "transactionId", shown.transaction_id);
    write_text(out, "txnHash",
               frame != nullptr ? to_hex(hash_transaction_id(shown.transaction_id).view()) : "");
    write_partition(out, *slice.partition);
    write_progress(out, progress);
    write_origin(out, shown);
    out.key("queuePriority").integer(slice.partition->priority);
    out.key("offset").integer(offset.value());
    out.key("segment").begin_object().key("seq").integer(slice.base.value());
    out.key("frameIdx").integer(offset.value() - slice.base.value()).end_object();
    write_time(out, "createdAt", slice.created_at);
    write_time(out, "leaseExpiresAt", progress.lease_expires_at);
    write_deliveries(out, *slice.partition, offset);
    write_payload(out, shown, frame != nullptr && with_payload, cipher);
    out.end_object();
}

void write_mode(json::Writer& out, const ConsumerMode& mode) {
    out.key("mode").begin_object().key("hasQueueMode").boolean(mode.queue_mode);
    out.key("busGroupsCount").integer(std::ssize(mode.groups));
    out.key("type").string(mode.type()).end_object();
}

std::string describe_message(const DescribedMessage& message,
                             const std::optional<FoundMessage>& found,
                             const std::optional<DeadLetter>& letter, const Cipher* cipher) {
    PartitionState state = found ? found->partition : PartitionState{};
    if (letter) {
        state.dead.insert(message.offset);
        if (!found) {
            state.partition_id = letter->partition_id;
            state.queue = letter->queue;
            state.partition = letter->partition;
        }
    }
    const Progress progress = progress_of(state, message.offset);
    ConsumerMode mode;
    mode.add(state);

    std::string body;
    json::Writer out(body);
    out.begin_object();
    write_id(out, "id", message.frame.message_id);
    out.key("transactionId").string(message.frame.transaction_id);
    write_payload(out, message.frame, true, cipher);
    write_origin(out, message.frame);
    write_time(out, "createdAt", message.created_at);
    write_partition(out, state);
    out.key("offset").integer(message.offset.value());
    write_progress(out, progress);
    write_failure(out, letter ? &*letter : nullptr, cipher);
    write_time(out, "leaseExpiresAt", progress.lease_expires_at);
    write_deliveries(out, state, message.offset);
    out.key("queueConfig").raw(found ? found->options : "{}");
    write_mode(out, mode);
    out.key("consumerGroups").begin_array();
    for (const GroupPosition& group : state.groups) {
        out.begin_object().key("name").string(group.name);
        out.key("committed").integer(group.committed.value());
        out.key("consumed").boolean(group.has_finished(message.offset));
        write_time(out, "leaseExpiresAt", group.lease_expires_at);
        out.end_object();
    }
    out.end_array().end_object();
    return body;
}

} // namespace queen::broker
