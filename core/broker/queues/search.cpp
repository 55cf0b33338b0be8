#include "broker/queues/search.hpp"

#include "broker/queues/consumer_search.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

/// Indexed by Resource. Consumers are not in the database.
const Query<std::optional<std::string>(Tenant, Search)> kSearches[] = {
    {"search_queues", "select queen.search_queues_v1($1, $2, $3, $4, $5, $6, $7)", kRead},
    {"search_partitions", "select queen.search_partitions_v1($1, $2, $3, $4, $5, $6, $7)", kRead},
    {"search_groups", "select queen.search_groups_v1($1, $2, $3, $4, $5, $6, $7)", kRead},
    {"search_timers", "select queen.search_timers_v1($1, $2, $3, $4, $5, $6, $7)", kRead}};

} // namespace

Task<Report> search_resources(Engine& engine, std::string_view tenant, Resource resource,
                              const Search& search) {
    if (resource == Resource::consumers) {
        co_return co_await search_consumers(engine, tenant, search);
    }
    const auto& query = kSearches[static_cast<std::size_t>(resource)];
    co_return co_await engine.database.run(query(tenant, search));
}

} // namespace queen::broker
