#pragma once
#include "broker/claims/pop_size.hpp"
#include "model/subscription.hpp"

#include <chrono>
#include <optional>
#include <string>

namespace queen::broker {

/// A pop whose names and limits have been validated.
struct PopRequest {
    enum class Shape { wildcard, pinned, discovery } shape = Shape::wildcard;
    std::string tenant;
    std::string queue;     ///< wildcard and pinned
    std::string partition; ///< pinned
    std::string ns, task;  ///< discovery
    std::string group;     ///< kQueueModeGroup if the client names none
    std::int32_t batch = 200;
    std::int32_t partitions = 1;
    bool auto_ack = false;
    bool wait = false;
    std::chrono::milliseconds timeout{30'000}; ///< of a waiting pop, already capped
    std::int32_t lease_seconds = 0;            ///< 0: the queue's
    Subscription subscription;
    std::optional<bool> conflation;      ///< nullopt: the group's setting
    std::optional<Autopilot> autopilot;  ///< the sizes that the broker chooses
    bool creates_queue = true;           ///< false: a wildcard pop finds a missing queue empty
    std::string consumer_id{};           ///< chosen by the client; may be empty
    std::string consumer_labels{};       ///< see plugin::Labels
    bool dates_lost_deliveries = true;   ///< see date_lost_deliveries()
    std::chrono::milliseconds gather{0}; ///< the longest hold that it allows; see GatheringGroup
    /// In a queue without maxDeliveries, this many expired leases end a message; 0 for no limit.
    std::int32_t max_deliveries = 0;
};

} // namespace queen::broker
