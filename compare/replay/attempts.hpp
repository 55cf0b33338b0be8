// Turns the delivery logs of several brokers into the attempts of each message.
#pragma once
#include "base/json/json.hpp"
#include "metrics/delivery_log.hpp"
#include "replay/recording.hpp"

namespace queen::bench::replay {

using metrics::DeliveryEvent;

/// One delivery of one message.
struct Attempt {
    const DeliveryEvent* delivery;
    std::int64_t offset;
    const DeliveryEvent* ack = nullptr; ///< null if no log has it
    WallTime started{};
    std::chrono::microseconds duration{};

    std::pair<Uuid, std::int64_t> message() const { return {delivery->partition_id, offset}; }
    bool retried() const {
        return ack != nullptr && (ack->kind == DeliveryEvent::Kind::failed ||
                                  ack->kind == DeliveryEvent::Kind::postponed);
    }
};

DeliveryEvent read_event(json::Value event);

/// Leaves out the attempts that ended without running, such as a released prefetch.
/// @return in the order of message() and time, with pointers into `events`
std::vector<Attempt> join_attempts(std::span<const DeliveryEvent> events);

/// What the attempts show of the workers. The slots are the most that were busy at once.
/// @param limited the queue has limits, so its workers do not prefetch
/// @param acks_may_wait the workers may gather acks, which keeps no slot waiting
conformance::WorkerPool infer_workers(std::span<const Attempt> attempts, bool limited,
                                      bool acks_may_wait);

} // namespace queen::bench::replay
