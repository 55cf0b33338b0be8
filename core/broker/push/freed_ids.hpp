// The ids of jobs that were purged or removed before they ran (sql/functions/push/freed_ids.sql).
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/push/segment_packer.hpp"

namespace queen::broker {

/// An item that an append has found to be the duplicate of the message at an offset.
struct RepeatedId {
    std::string_view tenant;
    const PushItem* item;
    Offset first;
};

/// Frees the ids that those items may take. It runs no statement if none of them is a new job.
/// @return their positions, in no order; they can be appended now
Task<Result<std::vector<std::size_t>>> free_ids(store::Database& database,
                                                std::span<const RepeatedId> repeats);

} // namespace queen::broker
