// The counterpart of messages.hpp for the SQS API, in its JSON protocol. A standard queue has no
// transaction ids, so each body is "PRODUCER-SEQUENCE-PARTITION" followed by the payload.
#pragma once
#include "load/messages.hpp"

namespace queen::bench {

inline constexpr std::int64_t kMaxSqsBatch = 10;

/// The header lines that name the actions.
inline constexpr std::string_view kSqsSend = "\r\nX-Amz-Target: AmazonSQS.SendMessageBatch";
inline constexpr std::string_view kSqsReceive = "\r\nX-Amz-Target: AmazonSQS.ReceiveMessage";
inline constexpr std::string_view kSqsDelete = "\r\nX-Amz-Target: AmazonSQS.DeleteMessageBatch";

void write_sqs_send(std::string& body, std::string_view queue, std::span<const Message> messages);
std::string sqs_receive(std::string_view queue, std::int64_t batch, bool wait);
/// @return the number of entries
std::size_t write_sqs_delete(std::string& body, std::string_view queue,
                             std::span<const Delivery> deliveries);

/// The successful entries of a batch.
std::size_t read_sqs_batch(std::string_view response);
/// Replaces `deliveries`. The receipt handle takes the place of the lease id.
void read_sqs_messages(std::string_view response, std::vector<Delivery>& deliveries);

} // namespace queen::bench
