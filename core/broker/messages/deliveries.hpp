// The delivery of single messages to a consumer group.
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/messages/message.hpp"

namespace queen::broker {

/// Dead-letters one message for a group, whoever holds its lease.
/// @return its offset
/// @errors not_found; conflict if the group has finished the message or has not reached it
Task<Result<Offset>> dead_letter_message(Engine& engine, std::string_view tenant,
                                         const MessageAddress& address, std::string group,
                                         std::string reason);

} // namespace queen::broker
