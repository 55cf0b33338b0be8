#include "broker/queues/search.hpp"

#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

/// Indexed by Resource.
const Query<std::optional<std::string>(Tenant, Search)> kSearches[] = {
    {"search_queues", "select queen.search_queues_v1($1, $2, $3, $4, $5, $6, $7)", kRead},
    {"search_partitions", "select queen.search_partitions_v1($1, $2, $3, $4, $5, $6, $7)", kRead},
    {"search_groups", "select queen.search_groups_v1($1, $2, $3, $4, $5, $6, $7)", kRead},
    {"search_timers", "select queen.search_timers_v1($1, $2, $3, $4, $5, $6, $7)", kRead}};

} // namespace

Task<Report> search_resources(Engine& engine, std::string_view tenant, Resource resource,
                              const Search& search) {
    return engine.database.run(kSearches[static_cast<std::size_t>(resource)](tenant, search));
}

} // namespace queen::broker
