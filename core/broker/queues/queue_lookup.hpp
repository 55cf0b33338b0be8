#pragma once
#include "base/task.hpp"

#include <queen/plugin/types.hpp>

#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace queen::store {
class Database;
}

namespace queen::broker {

/// Finds the queues that ids belong to. A partition never changes its queue, so the result for a
/// partition is cached, and an ack normally needs no lookup in the database.
///
/// Each result lists queue names in any order, possibly repeated. The ids of other tenants count as
/// unknown.
/// Locks: `mutex_` is a leaf.
/// @thread any
class QueueLookup {
public:
    using Names = Task<Result<std::vector<std::string>>>;

    explicit QueueLookup(store::Database& database) : database_(database) {}

    /// @errors not_found if a partition is unknown
    Names of_partitions(std::string_view tenant, std::span<const Uuid> ids);
    /// Saves the lookup of a partition that has just been delivered.
    void remember(std::string_view tenant, const Uuid& partition_id, std::string_view queue);

    // These skip unknown ids and expired leases.
    Names of_leases(std::string_view tenant, std::span<const std::string> ids);
    Names of_dead_letters(std::string_view tenant, const std::vector<Uuid>& ids);
    Names of_stream(std::string_view tenant, Uuid query_id);
    Names of_stream_named(std::string_view tenant, std::string_view name);

private:
    struct Owner {
        std::string tenant, queue;
    };

    static constexpr std::size_t kMaxPartitions = 100'000; // a guess; about 20 MB

    /// Appends the cached queues to `names`. @return the other ids, each once
    std::vector<Uuid> find_cached(std::string_view tenant, std::span<const Uuid> ids,
                                  std::vector<std::string>& names) const;

    store::Database& database_;
    mutable std::mutex mutex_;
    std::unordered_map<Uuid, Owner> partitions_;
};

} // namespace queen::broker
