// What clients ask about the broker and about themselves. The broker has no users or logins, so it
// reports only what the token says.
#include "base/json/json.hpp"
#include "broker/enqueue/database_identity.hpp"
#include "http/routing/access.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

namespace queen::http {
namespace {

constexpr std::string_view kSlug = "standalone";

std::string_view role_of(auth::Roles roles) {
    return roles.may(auth::Level::admin)            ? "admin"
           : roles.may(auth::Level::read_write)     ? "read-write"
           : roles.has(auth::Role::read_only)       ? "read-only"
           : roles.has(auth::Role::produce_consume) ? "produce-consume"
           : roles.has(auth::Role::write_only)      ? "write-only"
           : roles.has(auth::Role::metrics)         ? "metrics"
                                                    : "none";
}

/// @param tenant that of the token @param acting the tenant that this request acts as
std::string render_me(std::string_view user, std::string_view role, std::string_view tenant,
                      std::string_view acting, bool standalone) {
    const bool is_admin = role == "admin";
    std::string body;
    json::Writer writer(body);
    writer.begin_object();
    writer.key("user_id").string(user).key("email").null().key("tenant_slug").string(kSlug);
    writer.key("is_operator").boolean(is_admin).key("operator_enabled").boolean(is_admin);
    writer.key("operator_live").boolean(is_admin);
    writer.key("acting_cluster").begin_object().key("id").string(kSlug).key("slug").string(kSlug);
    writer.end_object();
    writer.key("clusters").begin_array().begin_object();
    writer.key("id").string(kSlug).key("slug").string(kSlug).key("role").string(role);
    writer.key("tenant_slug").string(kSlug).key("tenant_id").string(tenant);
    writer.key("status").string("active").key("cell_slug").string(kSlug);
    writer.end_object().end_array();
    writer.key("act_cluster_header").string("x-queen-act-cluster").key("role").string(role);
    writer.key("cluster").null().key("standalone").boolean(standalone);
    writer.key("tenant").string(acting).end_object();
    return body;
}

Response auth_me(Call& call) {
    const auth::Verifier* verifier = call.services().verifier;
    if (verifier == nullptr) {
        co_return json_reply(render_me(kSlug, "admin", kDefaultTenant, call.tenant(), true));
    }
    const auto identity = co_await identity_of(call.request(), *verifier, call.services().workers);
    if (!identity) {
        co_return error_reply(401, "auth_required", "auth_required");
    }
    const std::string tenant =
        identity->tenant.empty() ? std::string(kDefaultTenant) : identity->tenant;
    const std::string_view acting = identity->tenant.empty() ? call.tenant() : tenant;
    co_return json_reply(
        render_me(identity->subject, role_of(identity->roles), tenant, acting, false));
}

Response auth_login(Call& call) {
    Reply reply;
    if (call.services().verifier == nullptr) {
        reply.status = 302;
        reply.headers.emplace_back("Location", "/");
    } else {
        reply.content_type = "text/html; charset=utf-8";
        reply.body = "<!doctype html><title>Queen broker</title><p>This broker has no login of its "
                     "own: send a token, <code>Authorization: Bearer &hellip;</code>\n";
    }
    co_return reply;
}

Response auth_logout(Call& /*call*/) {
    co_return json_reply(R"({"ok":true})");
}

Response get_capabilities(Call& call) {
    co_return json_reply(R"({"version":)" + json::quoted(call.services().version) + "}");
}

Response get_database(Call& call) {
    QUEEN_TRY(const auto identity, broker::read_database_identity(call.engine().database));
    co_return json_reply(R"({"identity":)" + json::quoted(identity) + "}");
}

constexpr Route kIdentityRoutes[] = {
    {"GET", "/api/v1/database", Level::write_only, get_database},
    {"GET", "/api/v1/capabilities", Level::open, get_capabilities},
    {"GET", "/auth/me", Level::open, auth_me},
    {"GET", "/auth/login", Level::open, auth_login},
    {"POST", "/auth/logout", Level::open, auth_logout},
};

} // namespace

std::span<const Route> identity_routes() {
    return kIdentityRoutes;
}

} // namespace queen::http
