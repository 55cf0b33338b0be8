#pragma once
#include "base/result.hpp"
#include "broker/ack/ack.hpp"
#include "http/ack/ack_fields.hpp"
#include "http/parsing/request_check.hpp"

#include <string>
#include <string_view>

namespace queen::http {

inline constexpr std::size_t kMaxAckBodyBytes = std::size_t{16} << 20;

/// POST /ack: the body is one acknowledgment with its group.
/// @param next receives that member of the body
/// @errors invalid_argument, name_too_long, too_large
Result<broker::AckRequest> read_ack(std::string_view tenant, std::string_view body,
                                    RequestCheck* check = nullptr, BodyValue* next = nullptr);

/// POST /ack/batch: `acknowledgments` and one group for all of them.
/// @errors as read_ack; the message names the item by its index
Result<broker::AckRequest> read_ack_batch(std::string_view tenant, std::string_view body,
                                          RequestCheck* check = nullptr, BodyValue* next = nullptr);

/// POST /lease/:leaseId/messages: `messages` with their new deadlines, as acks with the status
/// extend.
/// @errors as read_ack
Result<broker::AckRequest> read_lease_changes(std::string_view tenant, std::string_view lease_id,
                                              std::string_view body);

} // namespace queen::http
