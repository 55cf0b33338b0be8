// Listing, seeking and deleting consumer groups. The cost of a Report grows with the stored data,
// so callers run it through SharedReads.
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/shared_reads.hpp"

#include <optional>
#include <string>
#include <vector>

namespace queen::broker {

/// A page of the list of groups. Without a limit, it is the whole list, up to 10,000 rows.
struct GroupPage {
    std::optional<std::int32_t> limit;
    std::optional<std::string> after;       ///< the group of the previous page's last row
    std::optional<std::string> after_queue; ///< its queue; nullopt skips the whole group
};

struct Seek {
    std::string queue, group;
    std::optional<std::string> partition; ///< nullopt: every partition of the queue
    std::optional<WallTime> to; ///< to the first segment that is not older; nullopt: to the end
    std::optional<std::int64_t> offset{}; ///< with a partition, in place of `to`: the next message
};

struct MovedCursors {
    std::int64_t count = 0;             ///< moved or created
    std::optional<std::int64_t> offset; ///< above Seek::offset if retention has removed that one
};

struct DeletedGroup {
    std::int64_t cursors = 0;
    bool subscription = false;           ///< whether one was deleted
    std::vector<std::string> queues;     ///< those that had a cursor or a subscription
    std::int64_t unfinished = 0;         ///< messages
    std::int64_t unfinished_replays = 0; ///< those of them that no other group receives
};

Task<Report> list_groups(Engine& engine, std::string_view tenant, const GroupPage& page);
Task<Report> lagging_partitions(Engine& engine, std::string_view tenant,
                                std::int32_t min_lag_seconds, std::int32_t limit);
/// @param queue nullopt for all queues
Task<Report> group_detail(Engine& engine, std::string_view tenant, std::string_view group,
                          const std::optional<std::string>& queue);

/// Moves a group's cursors in one transaction.
/// @errors not_found: the queue, partition or group; invalid_argument: an offset beyond the end
Task<Result<MovedCursors>> seek_group(Engine& engine, std::string_view tenant, const Seek& seek);

/// Counts the messages that a seek would skip and repeat. There is no report for an unknown queue,
/// partition or group.
Task<Report> preview_seek(Engine& engine, std::string_view tenant, const Seek& seek);

/// Deletes a group's cursors and, if requested, its subscriptions.
/// @param queue nullopt for all queues
Task<Result<DeletedGroup>> delete_group(Engine& engine, std::string_view tenant,
                                        std::string_view group,
                                        const std::optional<std::string>& queue,
                                        bool subscriptions);

/// Sets where the group starts in partitions where it has no cursor. No cursor moves.
/// @return the number of subscriptions that changed
Task<Result<std::int64_t>> set_subscription(Engine& engine, std::string_view tenant,
                                            std::string_view group, WallTime from);

} // namespace queen::broker
