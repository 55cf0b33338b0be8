#pragma once
#include <queen/plugin/types.hpp>

#include <optional>
#include <string>
#include <string_view>

namespace queen::sqs {

/// One delivery of one message. A handle holds all of this, so it works on any broker.
///
/// A handle ends with a digest over the queue's id, which the SQS API never reveals, so it is valid
/// only for that queue. The database also checks the tenant and the lease of every ack.
struct Receipt {
    Uuid partition_id;
    Offset offset{0};
    Uuid lease_id;
    std::chrono::seconds received_at{0}; ///< since 1970

    friend bool operator==(const Receipt&, const Receipt&) = default;
};

std::string encode_receipt(const Receipt& receipt, const Uuid& queue_id);
std::optional<Receipt> decode_receipt(std::string_view handle, const Uuid& queue_id);

} // namespace queen::sqs
