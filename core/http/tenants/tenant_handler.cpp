#include "base/text.hpp"
#include "broker/admin/admin.hpp"
#include "broker/tenants/delete_tenant.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

namespace queen::http {
namespace {

Reply deleted_reply(std::string_view tenant, std::size_t queues) {
    std::string body;
    json::Writer out(body);
    out.begin_object().key("success").boolean(true).key("tenant").string(tenant);
    out.key("queuesDeleted").integer(static_cast<std::int64_t>(queues)).end_object();
    return json_reply(std::move(body));
}

/// A caller who names a tenant in the query must not lose the one in the header instead.
Result<void> check_named_tenant(const Call& call) {
    const auto named = call.query().text("tenant");
    if (!named) {
        return fail(named.error());
    }
    if (*named && parse_uuid(**named) != parse_uuid(call.tenant())) {
        return fail(not_allowed("tenant", "the tenant in the x-queen-tenant header", **named));
    }
    return {};
}

} // namespace

void delete_tenant(const std::shared_ptr<Call>& call) {
    if (const auto named = check_named_tenant(*call); !named) {
        call->reply(error_reply(named.error()));
        return;
    }
    // A forgotten header selects the default tenant, which may be the whole installation.
    if (call->tenant() == kDefaultTenant) {
        call->reply(error_reply(403, "reserved_tenant", "the default tenant cannot be deleted"));
        return;
    }
    const auto respond = [call](const Result<std::size_t>& queues) {
        call->guard([&] {
            call->reply(queues ? deleted_reply(call->tenant(), *queues)
                               : error_reply(queues.error(), "delete failed"));
        });
    };
    broker::delete_tenant(required(call->services().tenants), call->engine().admin,
                          std::string(call->tenant()), respond);
}

std::span<const Route> tenant_routes() {
    static constexpr Route kRoutes[] = {
        {"DELETE", "/api/v1/resources/tenant", Level::admin, delete_tenant},
    };
    return kRoutes;
}

} // namespace queen::http
