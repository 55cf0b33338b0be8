// The common ack, which shares a statement with claims.
#pragma once
#include "store/arguments.hpp"

namespace queen::broker {

/// Messages of one lease that are all completed.
struct Completion {
    store::Tenant tenant;
    Uuid partition_id;
    store::Text consumer_group, lease;
    store::OffsetRanges offsets;
    bool individual = false; ///< they were delivered in a per-message mode
    std::optional<std::chrono::nanoseconds> duration{}; ///< see plugin::Running
    std::optional<std::chrono::nanoseconds> leased_for{};
    std::string queue{}, partition{}; ///< of the delivery
    QUEEN_SQL_ROW(completion, tenant, partition_id, consumer_group, lease, offsets, individual)
};

/// What a set of acks did to its cursor.
struct AckEffect {
    std::size_t n = 0;                   ///< the number of the set, from 1
    std::string queue{}, partition{};    ///< empty unless the tenant has the partition
    std::int64_t completed = 0;          ///< messages, including those that no ack names
    std::int64_t conflated = 0;          ///< messages that a conflated batch skipped
    bool released = false;               ///< the lease ended
    bool covered = false;                ///< the lease ended with its whole batch completed
    bool freed = false;                  ///< other messages can be delivered earlier than before
    bool repeated = false;               ///< the lease had ended before
    std::optional<std::string> error{};  ///< rejects all the acks
    std::vector<std::string> outcomes{}; ///< one for each ack; none if all were applied
    std::vector<Offset> wanted{};        ///< nothing was changed; see FailedMessages
    QUEEN_SQL_ROW(ack_result, n, queue, partition, completed, conflated, released, covered, freed,
                  repeated, error, outcomes, wanted)
};

} // namespace queen::broker
