#include "broker/tenants/tenants.hpp"

#include "broker/queues/queues.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

const Query<std::vector<std::string>(Tenant)> kTenantQueues{
    "tenant_queues", "select queen.tenant_queues_v1($1)", kRead};
/// Deletes one batch of the data that belongs to no queue. Returns the next cursor, if any.
const Query<std::optional<std::string>(Tenant, Text cursor)> kTenantPurge{
    "tenant_purge",
    "select queen.tenant_purge_v1($1, $2)" QUEEN_REPLICATED,
    {.limit = StatementClass::maintenance}};

} // namespace

Task<Result<std::int64_t>> delete_tenant(Engine& engine, std::string_view tenant) {
    QUEEN_TRY(const auto queues, engine.database.run(kTenantQueues(tenant)));
    for (const std::string& queue : queues) {
        QUEEN_CHECK(delete_queue(engine, tenant, queue));
    }
    std::optional<std::string> cursor = "";
    while (cursor) {
        QUEEN_TRY(cursor, engine.database.run(kTenantPurge(tenant, *cursor)));
    }
    co_return std::ssize(queues);
}

} // namespace queen::broker
