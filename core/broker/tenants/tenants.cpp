#include "broker/tenants/tenants.hpp"

#include "broker/groups/cursor_changes.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/queues/queues.hpp"
#include "broker/spool/spool.hpp"
#include "broker/timers/timers.hpp"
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

struct ThawedGroup {
    std::string queue, group;
};
const Query<std::vector<ThawedGroup>(Tenant, bool frozen)> kFreezeTenant{
    "tenant_freeze", "select * from queen.freeze_tenant_v1($1, $2)"};
const Query<std::string(Tenant)> kFreezeStatus{
    "tenant_freeze_status", "select queen.freeze_status_v1($1)" QUEEN_REPLICATED};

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

Task<Result<void>> set_tenant_frozen(Engine& engine, std::string_view tenant, bool frozen) {
    if (frozen && engine.spool.status().messages > 0) {
        co_return fail(Errc::conflict, "this broker's spool has messages that are not stored yet");
    }
    QUEEN_TRY(const auto thawed, engine.database.run(kFreezeTenant(tenant, frozen)));
    engine.spool.queues_changed();
    if (frozen) { // the second call records which transactions may have missed the first
        QUEEN_CHECK(engine.database.run(kFreezeTenant(tenant, true)));
        co_return {};
    }
    for (const auto& [queue, group] : thawed) {
        announce_cursor_change(engine.pop, engine.announcer, {std::string(tenant), queue, group});
        engine.announcer.wake(tenant, queue, {}, {});
    }
    engine.timers.notify_driver_in({});
    co_return {};
}

Task<Result<std::string>> freeze_status(Engine& engine, std::string_view tenant) {
    return engine.database.run(kFreezeStatus(tenant));
}

} // namespace queen::broker
