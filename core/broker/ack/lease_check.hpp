// What has happened to the messages of some leases since they were delivered.
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"

#include <span>
#include <string>
#include <vector>

namespace queen::broker {

struct LeasedPartition {
    std::string lease;
    Uuid partition_id;
};

struct CancelledJob {
    std::size_t lease; ///< its position, from 1
    Uuid partition_id;
    Offset offset;
};

/// A partition on which its consumer should start no further message.
struct StoppedPartition {
    std::size_t position; ///< from 1
    bool ended;           ///< its lease has ended; otherwise it is paused
};

struct LeaseNews {
    std::vector<CancelledJob> cancelled;
    std::vector<StoppedPartition> stopped;
};

/// It writes nothing.
Task<Result<LeaseNews>> check_leases(Engine& engine, std::string_view tenant,
                                     std::span<const std::string> leases,
                                     std::span<const LeasedPartition> partitions);

} // namespace queen::broker
