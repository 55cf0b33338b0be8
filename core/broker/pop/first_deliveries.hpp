// When redelivered messages were first delivered. A claim does not return that time.
#pragma once
#include "base/task.hpp"
#include "broker/claims/claim_result.hpp"

#include <span>
#include <string_view>
#include <vector>

namespace queen::store {
class Database;
}

namespace queen::broker {

struct FirstDelivery {
    std::size_t index; ///< of the message among the arguments
    WallTime at;
};

/// Message `i` is at `offsets[i]` in `partitions[i]`. Only unfinished messages with individual acks
/// have a first delivery. The result is empty if the database fails, so the caller still delivers.
Task<std::vector<FirstDelivery>> read_first_deliveries(store::Database& database,
                                                       std::string_view group,
                                                       std::vector<Uuid> partitions,
                                                       std::vector<Offset> offsets);

/// Whether a message was delivered before but has never failed, usually because its lease expired.
/// Its consumer cannot know whether another one has started it.
bool has_lost_delivery(const ClaimedPartition& batch);

/// Sets `first_delivered_at` of the segments with such messages.
Task<> date_lost_deliveries(store::Database& database, std::string_view group,
                            std::span<ClaimedPartition> batches);

} // namespace queen::broker
