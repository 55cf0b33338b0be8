// The delivery of single messages to a consumer group.
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/messages/message.hpp"

#include <span>

namespace queen::broker {

struct DeliveryState {
    Offset offset;
    UnfinishedDelivery delivery;      ///< without attempts if it was never delivered
    std::optional<WallTime> first_at; ///< known only with individual acks
    bool next;                        ///< it can be finished without finishing another message
};

/// Returns the state of those messages that are stored and that the group has not finished.
Task<Result<std::vector<DeliveryState>>> inspect_deliveries(Engine& engine, std::string_view tenant,
                                                            Uuid partition_id,
                                                            std::string_view group,
                                                            std::span<const Offset> offsets);

/// Dead-letters one message for a group, whoever holds its lease.
/// @return its offset
/// @errors not_found; conflict if the group has finished the message or has not reached it
Task<Result<Offset>> dead_letter_message(Engine& engine, std::string_view tenant,
                                         const MessageAddress& address, std::string group,
                                         std::string reason);

} // namespace queen::broker
