#include "base/text/text.hpp"
#include "broker/tenants/tenants.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

namespace queen::http {
namespace {

Response delete_tenant(Call& call) {
    // A caller who names a tenant in the query must not lose the one in the header instead.
    QUEEN_TRY(const auto named, call.query().text("tenant"));
    if (named && parse_uuid(*named) != parse_uuid(call.tenant())) {
        co_return fail(not_allowed("tenant", "the tenant in the x-queen-tenant header", *named));
    }
    // A forgotten header selects the default tenant, which may be the whole installation.
    if (call.tenant() == kDefaultTenant) {
        co_return error_reply(403, "reserved_tenant", "the default tenant cannot be deleted");
    }
    QUEEN_TRY(const auto queues, broker::delete_tenant(call.engine(), call.tenant()));
    std::string body;
    json::Writer out(body);
    out.begin_object().key("success").boolean(true).key("tenant").string(call.tenant());
    out.key("queuesDeleted").integer(queues).end_object();
    co_return json_reply(std::move(body));
}

Response get_freeze(Call& call) {
    QUEEN_TRY(auto status, broker::freeze_status(call.engine(), call.tenant()));
    co_return json_reply(std::move(status));
}

template <bool frozen>
Response set_freeze(Call& call) {
    QUEEN_CHECK(broker::set_tenant_frozen(call.engine(), call.tenant(), frozen));
    co_return co_await get_freeze(call);
}

constexpr Route kTenantRoutes[] = {
    {"GET", "/api/v1/resources/tenant/freeze", Level::admin, get_freeze},
    {"POST", "/api/v1/resources/tenant/freeze", Level::admin, set_freeze<true>},
    {"DELETE", "/api/v1/resources/tenant/freeze", Level::admin, set_freeze<false>},
    {"DELETE", "/api/v1/resources/tenant", Level::admin, delete_tenant, "delete failed"},
};

} // namespace

std::span<const Route> tenant_routes() {
    return kTenantRoutes;
}

} // namespace queen::http
