// The actions that take receipt handles. Each is an ack of one message under its lease.
#pragma once
#include "broker/ack/ack_item.hpp"
#include "sqs/receipt_handle.hpp"

namespace queen::sqs {

inline constexpr std::chrono::seconds kMaxVisibility{43'200};

broker::AckItem completion_of(const Receipt& receipt);
/// Hides the message for `timeout` from now.
broker::AckItem extension_of(const Receipt& receipt, std::chrono::seconds timeout);

} // namespace queen::sqs
