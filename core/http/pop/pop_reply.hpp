// The response to a pop. The lease is released if the client leaves before the kernel has all of
// it. Messages that autoAck consumed are then lost, which is what at-most-once means.
#pragma once
#include "broker/pop/delivery.hpp"
#include "http/routing/call.hpp"

namespace queen::http {

/// Why a well-formed request is rejected.
std::optional<std::string_view> contradiction_in(const broker::PopRequest& request);

/// Status 204.
Reply no_messages_reply();
/// Status 200 with the messages, 204, or the error.
Reply pop_reply(Call& call, Result<broker::Delivery> delivery);

} // namespace queen::http
