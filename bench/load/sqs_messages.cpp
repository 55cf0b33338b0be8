#include "load/sqs_messages.hpp"

#include "base/text/base64.hpp"
#include "base/text/formatted.hpp"
#include "base/text/text.hpp"

#include <algorithm>
#include <stdexcept>

namespace queen::bench {
namespace {

std::string id_of(const Message& message) {
    return formatted("{}-{}", message.producer, message.sequence);
}

/// As it stands inside a JSON string.
void append_body(std::string& out, const Message& message) {
    out.append(id_of(message)).append("-").append(std::to_string(message.partition));
    std::string payload;
    append_payload(payload, message);
    for (std::string_view rest = payload; !rest.empty();) {
        const std::size_t quote = std::min(rest.find('"'), rest.size());
        out.append(rest.substr(0, quote)).append(quote < rest.size() ? R"(\")" : "");
        rest.remove_prefix(std::min(quote + 1, rest.size()));
    }
}

void begin_entry(std::string& body, std::string_view queue, std::size_t index) {
    if (index == 0) {
        body.assign(R"({"QueueUrl":")").append(queue).append(R"(","Entries":[)");
    }
    body.append(index == 0 ? "" : ",").append(R"({"Id":")").append(std::to_string(index));
}

/// Removes and returns the text before `marker`, and removes the marker.
std::string_view take_until(std::string_view& rest, std::string_view marker) {
    const std::string_view taken = rest.substr(0, rest.find(marker));
    if (taken.size() == rest.size()) {
        throw std::runtime_error("unexpected SQS response: cannot find " + std::string(marker));
    }
    rest.remove_prefix(taken.size() + marker.size());
    return taken;
}

/// The verifier needs offsets, which SQS does not report. See core/sqs/receipt_handle.cpp.
std::int64_t offset_in(std::string_view handle) {
    constexpr std::size_t kAt = 33;
    const std::string bytes = from_base64url(handle).value_or("");
    std::int64_t offset = 0;
    for (std::size_t i = kAt; i < kAt + sizeof offset; ++i) {
        offset = offset * 256 + static_cast<unsigned char>(bytes.at(i));
    }
    return offset;
}

} // namespace

void write_sqs_send(std::string& body, std::string_view queue, std::span<const Message> messages) {
    for (std::size_t i = 0; i < messages.size(); ++i) {
        begin_entry(body, queue, i);
        body.append(R"(","MessageGroupId":"p)").append(std::to_string(messages[i].partition));
        if (queue.ends_with(".fifo")) {
            body.append(R"(","MessageDeduplicationId":")").append(id_of(messages[i]));
        }
        append_body(body.append(R"(","MessageBody":")"), messages[i]);
        body += R"("})";
    }
    body += "]}";
}

std::string sqs_receive(std::string_view queue, std::int64_t batch, bool wait) {
    return R"({"QueueUrl":")" + std::string(queue) + R"(","MaxNumberOfMessages":)" +
           std::to_string(std::min(batch, kMaxSqsBatch)) + R"(,"WaitTimeSeconds":)" +
           (wait ? "1}" : "0}");
}

std::size_t write_sqs_delete(std::string& body, std::string_view queue,
                             std::span<const Delivery> deliveries) {
    for (std::size_t i = 0; i < deliveries.size(); ++i) {
        begin_entry(body, queue, i);
        body.append(R"(","ReceiptHandle":")").append(deliveries[i].lease_id).append(R"("})");
    }
    body += "]}";
    return deliveries.size();
}

std::size_t read_sqs_batch(std::string_view response) {
    constexpr std::string_view kId = R"("Id":)";
    response = response.substr(0, response.find(R"("Failed":)"));
    std::size_t count = 0;
    for (auto at = response.find(kId); at != std::string_view::npos;
         at = response.find(kId, at + 1)) {
        ++count;
    }
    return count;
}

void read_sqs_messages(std::string_view response, std::vector<Delivery>& deliveries) {
    constexpr std::string_view kHandle = R"(ReceiptHandle":")";
    const auto number_until = [](std::string_view& text, std::string_view marker) {
        return static_cast<std::uint32_t>(parse_int(take_until(text, marker)).value_or(-1));
    };
    deliveries.clear();
    std::string expected;
    while (response.contains(kHandle)) {
        take_until(response, kHandle);
        Delivery& delivery = deliveries.emplace_back();
        delivery.lease_id = take_until(response, "\"");
        delivery.offset = offset_in(delivery.lease_id);
        take_until(response, R"(,"Body":")");
        std::string_view id = response;
        delivery.message.producer = number_until(id, "-");
        delivery.message.sequence = number_until(id, "-");
        delivery.message.partition = number_until(id, "{");
        expected.clear();
        append_body(expected, delivery.message);
        delivery.intact = response.starts_with(expected += '"');
    }
}

} // namespace queen::bench
