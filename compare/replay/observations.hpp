// What a recorder has read, and how that becomes the messages of a recording.
#pragma once
#include "replay/attempts.hpp"

namespace queen::bench::replay {

/// A queue's delay before a retry, for failures whose ack states none.
struct RetryPolicy {
    double delay_ms = 0, backoff = 1, max_ms = 0;
};

struct ObservedPartition {
    struct Message {
        WallTime stored;
        std::uint32_t bytes;
        std::uint8_t priority;
    };
    std::map<std::pair<Uuid, std::int64_t>, Message> messages; ///< by partition id and offset
    Uuid id;                                  ///< changes if the queue is deleted and created again
    std::int64_t pending = 0, processing = 0; ///< at the end
    bool held = false;                        ///< by an operator, so its waiting jobs are left out
};

struct Observations {
    WallTime opened{}, closed{};
    std::map<std::string, ObservedPartition> partitions;
    std::vector<DeliveryEvent> events; ///< they may begin before `opened`
    RetryPolicy retries;
};

/// Adds the messages with their waits and runs, and what they show of the workers.
/// @param recording has the queue's rules, and the workers' slots if they have reported them
void add_observations(Recording& recording, Observations seen);

} // namespace queen::bench::replay
