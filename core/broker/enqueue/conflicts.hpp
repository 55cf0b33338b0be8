// Staged jobs whose id is taken. Nobody waits for their result, so one that has lost its id to
// another task becomes a dead letter (sql/functions/enqueue/conflicts.sql).
#pragma once
#include "broker/push/originals.hpp"

namespace queen::broker {

/// The group of those dead letters.
inline constexpr std::string_view kConflictGroup = "__enqueue__";

/// A duplicate that names a task, and is still in the staging table.
struct StagedDuplicate {
    std::int64_t row;
    std::string_view tenant;
    PushItem item;
    OriginalPlace place;
    bool encrypted; ///< its queue is
};

/// Deletes the rows, and leaves the dead letters in the same transaction.
/// @param cipher not null if a duplicate is encrypted
/// @return the number of dead letters
Task<Result<std::int64_t>> reject_duplicates(store::Database& database, Originals& originals,
                                             const Cipher* cipher,
                                             std::span<const StagedDuplicate> staged);

} // namespace queen::broker
