#include "http/pop/pop_writer.hpp"

#include "base/json/json.hpp"
#include "base/text/text.hpp"

#include <algorithm>
#include <optional>

namespace queen::http {
namespace {

using broker::DeliveredMessage;
using broker::Delivery;

/// What a message takes in a response beyond its stored size and its names, rounded up. The head of
/// the response takes no more.
constexpr std::size_t kEnvelopeBytes = 340;

/// Writes the messages of one partition. It appends literals, because Writer::key() would escape
/// each name for every message.
class MessageWriter {
public:
    MessageWriter(std::string& out, const Delivery& delivery, const Delivery::Partition& partition)
        : out_(out), place_(R"(","partitionId":")" + to_string(partition.id) + R"(","partition":)" +
                            json::quoted(partition.name) + R"(,"leaseId":)" +
                            json::quoted(delivery.lease_id()) + R"(,"consumerGroup":)" +
                            json::quoted(delivery.request().group) +
                            (delivery.request().queue.empty() // a discovery pop
                                 ? R"(,"queue":)" + json::quoted(partition.queue)
                                 : "")) {}

    void write(const DeliveredMessage& message) {
        if (shared_.empty() || message.created_at != created_at_ || message.attempt != attempt_) {
            created_at_ = message.created_at;
            attempt_ = message.attempt;
            shared_.assign(R"(,"createdAt":")").append(format_micros(created_at_)).append(place_);
            shared_.append(R"(,"deliveryAttempt":)")
                .append(std::to_string(attempt_))
                .append(R"(,"offset":)");
        }
        out_.append(R"({"id":")").append(to_string(message.id)).append(R"(","transactionId":)");
        json::Writer(out_).string(message.transaction_id);
        out_.append(R"(,"traceId":)")
            .append(message.trace_id.known() ? json::quoted(to_string(message.trace_id)) : "null");
        out_.append(R"(,"data":)").append(message.payload);
        if (!message.headers.empty()) {
            out_.append(R"(,"headers":)").append(message.headers);
        }
        out_.append(R"(,"producerSub":)")
            .append(message.producer_sub.empty() ? "null" : json::quoted(message.producer_sub));
        if (message.last_delivery) {
            out_.append(R"(,"lastDelivery":true)");
        }
        if (message.interrupted) {
            out_.append(R"(,"interrupted":true)");
        }
        if (message.priority > 0) {
            json::Writer(out_ += R"(,"priority":)").integer(message.priority);
        }
        if (message.failures > 0) {
            json::Writer(out_ += R"(,"failures":)").integer(message.failures);
        }
        if (message.first_delivered_at) {
            json::Writer(out_ += R"(,"firstDeliveredAt":)")
                .string(format_micros(*message.first_delivered_at));
        }
        if (!message.options.empty()) {
            out_.append(",").append(message.options);
        }
        if (!message.job_id.empty()) {
            json::Writer(out_ += R"(,"jobId":)").string(message.job_id);
            out_.append(message.has_steps ? R"(,"hasSteps":true)" : "");
        }
        out_.append(shared_).append(std::to_string(message.offset.value())).push_back('}');
    }

private:
    std::string& out_;
    const std::string place_;
    std::string shared_; ///< the members that neighbours usually share, up to the value of `offset`
    WallTime created_at_{};
    std::int32_t attempt_ = 0;
};

/// @param first null if the response has no message
void write_head(json::Writer& writer, const Delivery& delivery, const Delivery::Partition* first) {
    writer.begin_object().key("success").boolean(true);
    writer.key("queue").string(delivery.request().queue); // empty for a discovery
    writer.key("partition").string(first ? first->name : "");
    writer.key("partitionId").string(first ? to_string(first->id) : "");
    writer.key("leaseId").string(first ? delivery.lease_id() : "");
    writer.key("consumerGroup").string(delivery.request().group);
    writer.key("messages").begin_array();
}

void write_tail(json::Writer& writer, const Delivery::Info& info, const RenderedPop& rendered) {
    writer.end_array();
    writer.key("partitionsClaimed").integer(static_cast<std::int64_t>(rendered.partitions));
    if (info.conflates) {
        writer.key("conflation").boolean(true);
    }
    if (info.conflict) {
        writer.key("conflationConflict").boolean(true);
    }
    if (info.limited) {
        writer.key("limited").boolean(true);
    }
    if (info.gathers) {
        writer.key("gather").boolean(true);
    }
    if (info.chosen) {
        writer.key("autopilot").begin_object();
        writer.key("partitions").integer(info.chosen->partitions);
        writer.key("batch").integer(info.chosen->batch);
        writer.end_object();
    }
    if (!rendered.damaged.empty()) {
        writer.key("errors").begin_array();
        for (const auto& detail : rendered.damaged) {
            writer.begin_object().key("code").string("corrupt");
            writer.key("detail").string(detail).end_object();
        }
        writer.end_array();
    }
    writer.end_object();
}

} // namespace

std::string render_empty_pop(const Delivery& delivery) {
    std::string body;
    json::Writer writer(body);
    write_head(writer, delivery, nullptr);
    write_tail(writer, delivery.info(), {});
    return body;
}

RenderedPop render_pop(Delivery& delivery, std::size_t limit) {
    std::size_t expected = 0;
    for (std::size_t i = 0; i < delivery.partitions(); ++i) {
        const auto partition = delivery.partition(i);
        const std::size_t names = partition.name.size() + delivery.request().group.size();
        expected += partition.bytes + (partition.messages + 1) * (kEnvelopeBytes + names);
    }
    RenderedPop rendered;
    std::string& body = rendered.body;
    body.reserve(std::min(expected, limit));
    std::optional<json::Writer> writer; // from the first message on, whose partition the head names
    for (; rendered.partitions < delivery.partitions(); ++rendered.partitions) {
        const auto partition = delivery.partition(rendered.partitions);
        const std::size_t before = body.size();
        MessageWriter messages(body, delivery, partition);
        const auto damage =
            delivery.read(rendered.partitions, [&](const DeliveredMessage& message) {
                if (!writer) {
                    write_head(writer.emplace(body), delivery, &partition);
                }
                writer->raw({}); // the separator
                messages.write(message);
            });
        if (!delivery.lease_id().empty() && before > 0 && body.size() > limit) {
            body.resize(before); // it ends after a message, so the writer's commas still fit
            break;
        }
        rendered.damaged.insert(rendered.damaged.end(), damage.begin(), damage.end());
    }
    if (writer) {
        write_tail(*writer, delivery.info(), rendered);
    }
    return rendered;
}

} // namespace queen::http
