#include "broker/fetch/positions.hpp"

#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;
using Json = std::optional<std::string>;

const Query<Json(Tenant, std::span<const ChangedEntry>)> kChanged{
    "changed_partitions", "select queen.log_changed_partitions_v1($1, $2, $3, $4, $5, $6)", kRead};
const Query<std::string(Tenant, Text group, std::span<const NamedPartition>)> kPositions{
    "positions", "select queen.log_positions_v1($1, $2, $3, $4)", kRead};
const Query<Json(Tenant, Text group)> kAllPositions{
    "all_positions", "select queen.log_all_positions_v1($1, $2)", kRead};

} // namespace

Task<Report> changed_partitions(Engine& engine, std::string_view tenant,
                                std::span<const ChangedEntry> entries) {
    return engine.database.run(kChanged(tenant, entries));
}

Task<Result<std::string>> group_positions(Engine& engine, std::string_view tenant,
                                          std::string_view group,
                                          std::span<const NamedPartition> partitions) {
    return engine.database.run(kPositions(tenant, group, partitions));
}

Task<Report> all_group_positions(Engine& engine, std::string_view tenant, std::string_view group) {
    return engine.database.run(kAllPositions(tenant, group));
}

} // namespace queen::broker
