#include "http/messaging/pop_writer.hpp"

#include "base/json.hpp"
#include "base/text.hpp"
#include "model/frame.hpp"
#include "model/segment.hpp"

#include <algorithm>
#include <optional>

namespace queen::http {
namespace {

// What every message of one partition repeats, as JSON strings.
struct Common {
    std::string& body;
    std::string partition_id, partition, lease, group;
    const Cipher* cipher;
    std::string scratch; ///< a payload that was decrypted
};

/// The members that all messages of a segment share, up to the value of `offset`.
std::string shared_members(const Common& common, WallTime created_at, std::int32_t attempt) {
    std::string text;
    text.reserve(256);
    text.append(R"(,"createdAt":")").append(format_micros(created_at));
    text.append(R"(","partitionId":)").append(common.partition_id);
    text.append(R"(,"partition":)").append(common.partition);
    text.append(R"(,"leaseId":)").append(common.lease);
    text.append(R"(,"consumerGroup":)").append(common.group);
    text.append(R"(,"deliveryAttempt":)").append(std::to_string(attempt));
    text.append(R"(,"offset":)");
    return text;
}

/// Appends literals because Writer::key() would escape each name for every message.
void append_message(Common& common, const Frame& frame, std::string_view shared,
                    std::int64_t offset) {
    std::string& out = common.body;
    out.append(R"({"id":")").append(to_string(frame.message_id)).append(R"(","transactionId":)");
    json::Writer(out).string(frame.transaction_id);
    out.append(R"(,"traceId":)")
        .append(frame.trace_id.known() ? json::quoted(to_string(frame.trace_id)) : "null");
    out.append(R"(,"data":)")
        .append(render_payload(frame.payload, frame.encrypted, common.cipher, common.scratch).json);
    out.append(R"(,"producerSub":)")
        .append(frame.producer_sub.empty() ? "null" : json::quoted(frame.producer_sub));
    out.append(shared).append(std::to_string(offset)).push_back('}');
}

Result<void> write_segment(json::Writer& writer, Common& common, const PoppedSegment& segment,
                           std::int32_t attempt, std::vector<TxnHash>* hashes) {
    const auto bytes = decompress_segment(segment.blob);
    if (!bytes) {
        return fail(bytes.error());
    }
    const auto frames = parse_frames(*bytes);
    if (!frames) {
        return fail(frames.error());
    }
    const std::size_t end = std::size_t{segment.start} + segment.take;
    if (end > frames->size()) {
        return fail(Errc::corrupt, "the segment at offset " + std::to_string(segment.base.value()) +
                                       " has " + std::to_string(frames->size()) +
                                       " frames, the claim covers " + std::to_string(end));
    }
    const std::string shared = shared_members(common, segment.created_at, attempt);
    for (std::size_t i = segment.start; i < end; ++i) {
        writer.raw({}); // the separator
        append_message(common, (*frames)[i], shared,
                       segment.base.value() + static_cast<std::int64_t>(i));
        if (hashes != nullptr) {
            hashes->push_back(hash_transaction_id((*frames)[i].transaction_id));
        }
    }
    return {};
}

std::string describe_damage(const broker::PopRequest& request, const PoppedPartition& partition,
                            const PoppedSegment& segment, const Error& error) {
    const auto first = segment.base.value() + segment.start;
    const auto problem = "cannot read offsets " + std::to_string(first) + " to " +
                         std::to_string(first + segment.take - 1) + " of queue " +
                         json::quoted(partition.queue.empty() ? request.queue : partition.queue) +
                         ", partition " + json::quoted(partition.partition) + ": " + error.message;
    if (request.auto_ack) {
        return problem + ". autoAck has skipped these offsets; pop again to continue.";
    }
    return problem +
           ". To skip the segment, acknowledge the messages before it and run this in PostgreSQL: "
           "SELECT queen.skip_segment_v1('" +
           to_string(partition.partition_id) + "', " + std::to_string(segment.base.value()) + ");";
}

struct WrittenPartition {
    std::size_t messages = 0;
    std::vector<TxnHash> hashes; ///< empty with autoAck
    std::vector<std::string> damaged;
};

WrittenPartition write_partition(json::Writer& writer, Common& common,
                                 const broker::PopRequest& request,
                                 const PoppedPartition& partition) {
    common.partition_id = json::quoted(to_string(partition.partition_id));
    common.partition = json::quoted(partition.partition);
    WrittenPartition written;
    for (const PoppedSegment& segment : partition.segments) {
        const auto ok = write_segment(writer, common, segment, partition.attempt,
                                      request.auto_ack ? nullptr : &written.hashes);
        if (ok) {
            written.messages += segment.take;
            continue;
        }
        written.damaged.push_back(describe_damage(request, partition, segment, ok.error()));
        if (!request.auto_ack) {
            break;
        }
    }
    return written;
}

std::size_t message_count(const PoppedPartition& partition) noexcept {
    std::size_t count = 0;
    for (const PoppedSegment& segment : partition.segments) {
        count += segment.take;
    }
    return count;
}

// How the answer of any pop begins: `first` is null when nothing was claimed.
void write_head(json::Writer& writer, const broker::PopRequest& request,
                const broker::PopBatch& batch, const PoppedPartition* first) {
    writer.key("success").boolean(true);
    writer.key("queue").string(request.queue); // empty on discovery
    writer.key("partition").string(first ? first->partition : std::string());
    writer.key("partitionId").string(first ? to_string(first->partition_id) : std::string());
    writer.key("leaseId").string(batch.lease_id);
    writer.key("consumerGroup").string(request.group);
    writer.key("messages").begin_array();
}

void write_tail(json::Writer& writer, const broker::PopBatch& batch, std::size_t partitions) {
    writer.end_array();
    writer.key("partitionsClaimed").integer(static_cast<std::int64_t>(partitions));
    if (batch.conflates) {
        writer.key("conflation").boolean(true);
    }
    if (batch.conflict) {
        writer.key("conflationConflict").boolean(true);
    }
    if (batch.chosen) {
        writer.key("autopilot").begin_object();
        writer.key("partitions").integer(batch.chosen->partitions);
        writer.key("batch").integer(batch.chosen->batch);
        writer.end_object();
    }
}

} // namespace

std::string render_empty_pop(const broker::PopRequest& request, const broker::PopBatch& batch) {
    std::string body;
    json::Writer writer(body);
    writer.begin_object();
    write_head(writer, request, {}, nullptr);
    write_tail(writer, batch, 0);
    writer.end_object();
    return body;
}

PopAnswer render_pop(const broker::PopRequest& request, const broker::PopBatch& batch,
                     std::size_t limit, const Cipher* cipher) {
    constexpr std::size_t kBytesPerMessage = 512; // a guess: about 380 without the payload
    std::size_t messages = 0;
    for (const PoppedPartition& partition : batch.partitions) {
        messages += message_count(partition);
    }
    PopAnswer answer;
    if (messages == 0) {
        return answer;
    }
    answer.body.reserve(std::min(messages * kBytesPerMessage, limit));
    std::optional<json::Writer> writer(answer.body);
    Common common{.body = answer.body, .cipher = cipher};
    common.lease = json::quoted(batch.lease_id);
    common.group = json::quoted(request.group);
    const bool leased = !batch.lease_id.empty();
    std::size_t written = 0;
    for (const PoppedPartition& partition : batch.partitions) {
        if (written == 0) { // the head names the partition of the first message
            answer.body.clear();
            writer.emplace(answer.body).begin_object();
            write_head(*writer, request, batch, &partition);
        }
        const std::size_t before = answer.body.size();
        auto part = write_partition(*writer, common, request, partition);
        if (leased && written > 0 && answer.body.size() > limit) {
            answer.body.resize(before); // ends after a message, so the writer's commas still fit
            break;
        }
        written += part.messages;
        ++answer.partitions;
        answer.hashes.push_back(std::move(part.hashes));
        answer.damaged.insert(answer.damaged.end(), part.damaged.begin(), part.damaged.end());
    }
    if (written == 0) {
        answer.body.clear();
        return answer;
    }
    write_tail(*writer, batch, answer.partitions);
    if (!answer.damaged.empty()) {
        writer->key("errors").begin_array();
        for (const auto& detail : answer.damaged) {
            writer->begin_object()
                .key("code")
                .string("corrupt")
                .key("detail")
                .string(detail)
                .end_object();
        }
        writer->end_array();
    }
    writer->end_object();
    return answer;
}

} // namespace queen::http
