#pragma once
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/claims/backlog.hpp"
#include "model/polling.hpp"

#include <chrono>
#include <functional>
#include <string>
#include <vector>

namespace queen::store {
class Database;
}

namespace queen::broker {

/// Where a page of a scan ended. The default value is the start of the queue.
struct ReseedKey {
    Uuid partition_id;
    std::optional<WallTime> written;
};

/// One page of a scan over the partitions of a queue.
struct ReseedQuery {
    std::string tenant, queue, group;
    std::chrono::milliseconds window{0}; ///< only partitions written this recently; 0: all
    std::int32_t partitions = polling::kReseedPartitions; ///< how many the page examines
    ReseedKey after;
    bool backlog = false; ///< also read the backlogs
};

/// If the queue does not exist, its id is unknown and the rest is empty.
struct ReseedPage {
    Uuid queue_id; ///< changes when the queue is deleted and created again
    std::chrono::seconds delay{0}, window{0};
    std::int32_t priority = 0;
    std::int64_t deleted = 0; ///< partitions, since the queue was created
    /// The partitions that probably have messages for the group, including leased ones.
    std::vector<std::string> names;
    std::vector<Uuid> ids;
    ReseedKey next; ///< its id is unknown on the last page
    Backlogs backlogs;
    std::vector<std::int32_t>
        priorities{}; ///< the highest waiting one of each; empty with ordering
    std::vector<std::int64_t> limited_ms{}; ///< how long limits hold each; empty without limits
    std::vector<std::uint64_t> running{};   ///< the leased messages of each; read with the backlogs
};

/// Reads a page in bounded time, whatever the size of the queue. @thread any
using ReadReseedPage = std::function<Task<Result<ReseedPage>>(ReseedQuery)>;

/// Reads pages from the database. The pages that one task requests share a statement.
/// @param wait the longest wait for a read to start
ReadReseedPage reseed_page_reader(store::Database& database, Workers& workers, const Clock& clock,
                                  std::chrono::milliseconds wait);

} // namespace queen::broker
