// Access control, which runs before a handler reads the request. It checks the token first, then
// the tenant, then the route.
#pragma once
#include "auth/identity.hpp"
#include "auth/verifier.hpp"
#include "http/routing/route_table.hpp"
#include "http/server/message.hpp"
#include "settings/settings.hpp"

#include <optional>
#include <string>
#include <vector>

namespace queen::http {

/// Whose request it is.
struct Admitted {
    auth::Identity identity; ///< nobody when no token was asked for
    std::string tenant;      ///< uuid text, lower case
};

/// The result of the access checks. A caller that is rejected may still be known.
struct Admission {
    Admitted caller;
    std::optional<Reply> rejection{}; ///< 401, 403 or 400
    bool unknown_key = false;         ///< the result may differ after Verifier::await_keys()
};

/// @thread any, concurrently
class Access {
public:
    /// @param verifier null: authentication is off
    Access(const auth::Verifier* verifier, const settings::AuthSettings& auth,
           const settings::TenancySettings& tenancy);

    bool asks() const noexcept { return verifier_ != nullptr; }
    /// @param segments of the path, decoded
    /// @param route null: there is none, which who has any token may know
    Admission admit(const Request& request, const std::vector<std::string>& segments,
                    const Route* route) const;

private:
    struct Unidentified {
        Reply reply;
        bool unknown_key = false;
    };

    std::expected<auth::Identity, Unidentified> identify(const Request& request) const;
    /// A token's tenant takes precedence, and the header may only repeat it.
    std::expected<std::string, Reply> tenant_of(const Request& request,
                                                const auth::Identity& identity) const;
    bool skipped(const std::vector<std::string>& segments) const;

    const auth::Verifier* verifier_;
    const bool tenants_;
    std::vector<std::vector<std::string>> skipped_; ///< paths, as the router sees them
};

/// The one value of a header; "" when it is absent, nullopt when it is there more than once.
std::optional<std::string_view> only_header(const Request& request, std::string_view name);

/// Verifies the token of a request, for a route that requires none but reports who the caller is.
Task<std::optional<auth::Identity>> identity_of(const Request& request,
                                                const auth::Verifier& verifier, Workers& workers);

} // namespace queen::http
