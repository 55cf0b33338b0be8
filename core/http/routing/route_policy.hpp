// Which restricted tokens may use each route, and which routes are audited.
#pragma once
#include "auth/identity.hpp"
#include "base/result.hpp"

#include <span>
#include <string_view>

namespace queen::http {

class Query;
struct Route;

/// What a route can show or change.
enum class Reach {
    broker,      ///< all tenants. It is denied to a token with a tenant or a queue limit.
    tenant,      ///< any data of the caller's tenant. It is denied to a token with a queue limit.
    path_queue,  ///< only the queue in its path
    query_queue, ///< only the queue in its `queue` parameter, which a limited token must send
    checked,     ///< only queues that the handler checks first; see queue_checks.hpp
    nothing,     ///< no data of any tenant
};

enum class Audit { no, yes };

struct RoutePolicy {
    std::string_view method, pattern;
    Reach reach;
    Audit audit = Audit::no;
};

std::span<const RoutePolicy> route_policies();

/// A route without a row reaches the whole broker, and is audited unless it is a GET.
RoutePolicy policy_of(const Route& route);

/// Applies everything that can be decided before the handler runs.
/// @errors forbidden
Result<void> check_reach(Reach reach, const auth::Identity& caller, std::string_view queue_in_path,
                         const Query& query);

/// For a request that reaches any queue of the tenant. @errors forbidden
Result<void> check_unlimited(const auth::Identity& caller);
/// For a request that reaches all tenants. @errors forbidden
Result<void> check_unrestricted(const auth::Identity& caller);

} // namespace queen::http
