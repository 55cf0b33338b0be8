#include "http/routing/access.hpp"

#include "auth/authenticator.hpp"
#include "base/assert.hpp"
#include "base/text/text.hpp"
#include "http/parsing/path.hpp"
#include "http/routing/error_map.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <cctype>

namespace queen::http {
namespace {

constexpr std::string_view kChallenge = "WWW-Authenticate";
constexpr std::string_view kBearer = R"(Bearer realm="queen")"; // RFC 6750, 3

bool same_name(std::string_view a, std::string_view b) {
    return std::equal(a.begin(), a.end(), b.begin(), b.end(), [](unsigned char x, unsigned char y) {
        return std::tolower(x) == std::tolower(y);
    });
}

Reply unauthorized(std::string_view text, bool token) {
    Reply reply = error_reply(401, "unauthorized", text);
    std::string challenge(kBearer);
    if (token) {
        challenge.append(R"(, error="invalid_token", error_description=")").append(text);
        challenge.append("\"");
    }
    reply.headers.emplace_back(kChallenge, std::move(challenge));
    return reply;
}

Reply forbidden(std::string_view text) {
    Reply reply = error_reply(403, "forbidden", text);
    reply.headers.emplace_back(kChallenge,
                               std::string(kBearer) + R"(, error="insufficient_scope")");
    return reply;
}

} // namespace

std::optional<std::string_view> only_header(const Request& request, std::string_view name) {
    std::optional<std::string_view> found;
    for (const auto& [key, value] : request.headers) {
        if (same_name(key, name)) {
            if (found) {
                return std::nullopt;
            }
            found = value;
        }
    }
    return found.value_or(std::string_view());
}

Task<std::optional<auth::Identity>> identity_of(const Request& request,
                                                const auth::Verifier& verifier, Workers& workers) {
    const auto field = only_header(request, "authorization");
    const auto token = field ? auth::token_of(*field) : std::string_view();
    auto identity = verifier.verify(token);
    if (!identity && identity.error() == auth::Refusal::unknown_key) {
        co_await verifier.await_keys(workers);
        identity = verifier.verify(token);
    }
    if (!identity) {
        co_return std::nullopt;
    }
    co_return std::move(*identity);
}

Access::Access(const auth::Verifier* verifier, const settings::AuthSettings& auth,
               const settings::TenancySettings& tenancy)
    : verifier_(verifier), tenants_(tenancy.header) {
    for (const std::string& path : auth.skip_paths) {
        auto segments = decode_path(path);
        QUEEN_ASSERT(segments.has_value(), "the settings let through paths only");
        skipped_.push_back(std::move(*segments));
    }
}

Admission Access::admit(const Request& request, const std::vector<std::string>& segments,
                        const Route* route) const {
    Admitted caller{{}, std::string(kDefaultTenant)};
    const bool needs_token = verifier_ != nullptr && !skipped(segments) &&
                             (route == nullptr || route->level != auth::Level::open);
    if (needs_token) {
        auto identity = identify(request);
        if (!identity) {
            return {std::move(caller), std::move(identity.error().reply),
                    identity.error().unknown_key};
        }
        caller.identity = std::move(*identity);
    }
    // A public route reaches no tenant's data. Its token, which is not read, may name the tenant.
    if (!tenants_ && !needs_token && route != nullptr &&
        (route->level == auth::Level::open || route->level == auth::Level::page)) {
        return {std::move(caller)};
    }
    auto tenant = tenant_of(request, caller.identity);
    if (tenant) {
        caller.tenant = std::move(*tenant);
    } else if (!caller.identity.tenant.empty()) {
        caller.tenant = caller.identity.tenant;
    }
    if (needs_token && route != nullptr && !caller.identity.roles.may(route->level)) {
        return {std::move(caller), forbidden("Insufficient permissions")};
    }
    if (!tenant) {
        return {std::move(caller), std::move(tenant.error())};
    }
    return {std::move(caller)};
}

std::expected<std::string, Reply> Access::tenant_of(const Request& request,
                                                    const auth::Identity& identity) const {
    const bool bound = !identity.tenant.empty();
    const auto header = only_header(request, "x-queen-tenant");
    if (header && header->empty()) {
        return bound ? identity.tenant : std::string(kDefaultTenant);
    }
    const auto id = header ? parse_uuid(*header) : std::nullopt;
    if (!bound && !tenants_ && (!id || to_string(*id) != kDefaultTenant)) {
        return std::unexpected<Reply>(error_reply(
            400, "bad_request",
            "x-queen-tenant names another tenant, but tenancy.header is off; remove the client's "
            "tenant to use the default one, or use a token that is bound to the tenant"));
    }
    if (!id) {
        return std::unexpected<Reply>(
            error_reply(400, "bad_request", "invalid x-queen-tenant header (must be a UUID)"));
    }
    std::string tenant = to_string(*id);
    if (bound && tenant != identity.tenant) {
        return std::unexpected<Reply>(
            forbidden("Insufficient permissions: the token is bound to another tenant"));
    }
    return tenant;
}

std::expected<auth::Identity, Access::Unidentified> Access::identify(const Request& request) const {
    using Failure = std::unexpected<Unidentified>;
    const auto field = only_header(request, "authorization");
    if (!field) {
        return Failure(Unidentified{unauthorized(auth::text_of(auth::Refusal::bad_header), true)});
    }
    const std::string_view token = auth::token_of(*field);
    if (token.empty()) {
        return Failure(Unidentified{unauthorized("Authentication required", false)});
    }
    auto identity = verifier_->verify(token);
    if (!identity) {
        return Failure(Unidentified{unauthorized(auth::text_of(identity.error()), true),
                                    identity.error() == auth::Refusal::unknown_key});
    }
    return std::move(*identity);
}

bool Access::skipped(const std::vector<std::string>& segments) const {
    return std::ranges::contains(skipped_, segments);
}

} // namespace queen::http
