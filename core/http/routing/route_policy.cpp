#include "http/routing/route_policy.hpp"

#include "http/parsing/query.hpp"
#include "http/routing/route_table.hpp"

#include <algorithm>

namespace queen::http {
namespace {

using enum Reach;

// The system routes and the metrics have no row. Neither have the routes that read no token.
constexpr RoutePolicy kPolicies[] = {
    // Producing and consuming
    {"POST", "/api/v1/push", checked},
    {"GET", "/api/v1/database", nothing},
    {"GET", "/api/v1/pop/queue/:queue", path_queue},
    {"GET", "/api/v1/pop/queue/:queue/partition/:partition", path_queue},
    {"GET", "/api/v1/pop", tenant},
    {"POST", "/api/v1/ack", checked},
    {"POST", "/api/v1/ack/batch", checked},
    {"POST", "/api/v1/lease/:leaseId/extend", checked},
    {"POST", "/api/v1/lease/:leaseId/messages", checked},
    {"POST", "/api/v1/lease/check", checked},
    {"POST", "/api/v1/transaction", checked},
    {"POST", "/api/v1/timers", checked},
    {"POST", "/api/v1/timers/declare", checked},
    {"GET", "/api/v1/timers/:queue", path_queue},
    {"GET", "/api/v1/timers/:queue/*timerKey", path_queue},
    {"DELETE", "/api/v1/timers/:queue/*timerKey", path_queue},
    {"POST", "/api/v1/fetch", checked},
    {"POST", "/api/v1/partitions/changed", checked},

    // Jobs
    {"GET", "/api/v1/jobs/:queue", path_queue},
    {"POST", "/api/v1/jobs/:queue", path_queue, Audit::yes},
    {"GET", "/api/v1/jobs/:queue/:jobId", path_queue},
    {"DELETE", "/api/v1/jobs/:queue/:jobId", path_queue},
    {"POST", "/api/v1/jobs/:queue/:jobId/retry", path_queue},
    {"POST", "/api/v1/jobs/:queue/:jobId/reschedule", path_queue},
    {"GET", "/api/v1/jobs/:queue/:jobId/steps", path_queue},
    {"GET", "/api/v1/jobs/:queue/:jobId/children", path_queue},
    {"POST", "/api/v1/jobs/:queue/:jobId/signals/:name", path_queue},
    {"POST", "/api/v1/jobs/:queue/:jobId/messages/:name", path_queue},
    {"POST", "/api/v1/jobs/:queue/:jobId/start/:name", path_queue},
    {"GET", "/api/v1/jobs/:queue/:jobId/output", path_queue},
    {"GET", "/api/v1/jobs/:queue/:jobId/log", path_queue},
    {"POST", "/api/v1/output", checked},
    {"POST", "/api/v1/output/read", checked},
    {"POST", "/api/v1/steps", checked},
    {"POST", "/api/v1/steps/children", checked},
    {"GET", "/api/v1/resources/queues/:queue/retrying", path_queue},
    {"POST", "/api/v1/resources/queues/:queue/retrying/run", path_queue, Audit::yes},
    {"GET", "/api/v1/resources/queues/:queue/failures", path_queue},
    {"GET", "/api/v1/tasks", query_queue},
    {"POST", "/api/v1/workers", checked},
    {"GET", "/api/v1/workers", query_queue},
    {"POST", "/api/v1/resources/queues/:queue/notices", path_queue},
    {"GET", "/api/v1/schedules", query_queue},
    {"POST", "/api/v1/schedules/:queue/:action/*timerKey", path_queue, Audit::yes},

    // Streams
    {"POST", "/streams/v1/queries", checked, Audit::yes},
    {"POST", "/streams/v1/state/get", checked},
    {"POST", "/streams/v1/state/partitions", checked},
    {"POST", "/streams/v1/claim", checked},
    {"POST", "/streams/v1/cycle", checked},

    // Keys and locks belong to no queue.
    {"POST", "/api/v1/kv", tenant},
    {"GET", "/api/v1/kv/:ns/*key", tenant},
    {"PUT", "/api/v1/kv/:ns/*key", tenant},
    {"DELETE", "/api/v1/kv/:ns/*key", tenant},
    {"GET", "/api/v1/resources/kv/namespaces", tenant},
    {"POST", "/api/v1/resources/kv/list", tenant},
    {"POST", "/api/v1/locks", tenant},

    // Queues and tenants
    {"POST", "/api/v1/configure", checked, Audit::yes},
    {"POST", "/api/v1/declarations", checked},
    {"DELETE", "/api/v1/declarations/:queue/:name", path_queue, Audit::yes},
    {"GET", "/api/v1/resources/queues", tenant},
    {"GET", "/api/v1/resources/queues/:queue", path_queue},
    {"DELETE", "/api/v1/resources/queues/:queue", path_queue, Audit::yes},
    {"POST", "/api/v1/resources/queues/:queue/pause", path_queue, Audit::yes},
    {"POST", "/api/v1/resources/queues/:queue/resume", path_queue, Audit::yes},
    {"POST", "/api/v1/resources/queues/:queue/purge", path_queue, Audit::yes},
    {"POST", "/api/v1/resources/queues/:queue/remove-waiting", path_queue, Audit::yes},
    {"POST", "/api/v1/resources/queues/:queue/remove-matching", path_queue, Audit::yes},
    {"POST", "/api/v1/resources/queues/:queue/find-jobs", path_queue},
    {"GET", "/api/v1/resources/queues/:queue/counts", path_queue},
    {"GET", "/api/v1/resources/queues/:queue/options", path_queue},
    {"GET", "/api/v1/resources/queues/:queue/depth", path_queue},
    {"GET", "/api/v1/resources/queues/:queue/conditions", path_queue},
    {"GET", "/api/v1/resources/queues/:queue/sizes", path_queue},
    {"GET", "/api/v1/resources/queues/:queue/encryption", path_queue},
    {"GET", "/api/v1/resources/queues/:queue/deliveries", path_queue},
    {"GET", "/api/v1/resources/queues/:queue/limits", path_queue},
    {"GET", "/api/v1/resources/queues/:queue/top-keys", path_queue},
    {"PUT", "/api/v1/resources/queues/:queue/limits/*key", path_queue, Audit::yes},
    {"DELETE", "/api/v1/resources/queues/:queue/limits/*key", path_queue, Audit::yes},
    {"PUT", "/api/v1/resources/queues/:queue/weights/*key", path_queue, Audit::yes},
    {"DELETE", "/api/v1/resources/queues/:queue/weights/*key", path_queue, Audit::yes},
    {"PUT", "/api/v1/resources/queues/:queue/holds/*key", path_queue, Audit::yes},
    {"DELETE", "/api/v1/resources/queues/:queue/holds/*key", path_queue, Audit::yes},
    {"POST", "/api/v1/resources/queues/:queue/purge-key", path_queue, Audit::yes},
    {"POST", "/api/v1/resources/queues/:queue/unthrottle", path_queue, Audit::yes},
    {"GET", "/api/v1/resources/conditions", tenant},
    {"GET", "/api/v1/resources/overview", tenant},
    {"GET", "/api/v1/resources/namespaces", tenant},
    {"GET", "/api/v1/resources/tasks", tenant},
    {"GET", "/api/v1/resources/search/:list", query_queue},
    {"DELETE", "/api/v1/resources/tenant", tenant, Audit::yes},
    {"GET", "/api/v1/resources/tenant/freeze", tenant},
    {"POST", "/api/v1/resources/tenant/freeze", tenant, Audit::yes},
    {"DELETE", "/api/v1/resources/tenant/freeze", tenant, Audit::yes},

    // Consumer groups
    {"GET", "/api/v1/consumer-groups", tenant},
    {"GET", "/api/v1/consumer-groups/lagging", tenant},
    {"POST", "/api/v1/consumer-groups/positions", checked},
    {"GET", "/api/v1/consumer-groups/:group", query_queue},
    {"DELETE", "/api/v1/consumer-groups/:group", tenant, Audit::yes},
    {"DELETE", "/api/v1/consumer-groups/:group/queues/:queue", path_queue, Audit::yes},
    {"POST", "/api/v1/consumer-groups/:group/subscription", tenant, Audit::yes},
    {"POST", "/api/v1/consumer-groups/:group/queues/:queue/seek", path_queue, Audit::yes},
    {"POST", "/api/v1/consumer-groups/:group/queues/:queue/seek-preview", path_queue},
    {"POST", "/api/v1/consumer-groups/:group/queues/:queue/partitions/:partition/seek", path_queue,
     Audit::yes},

    // Messages, dead letters and traces
    {"GET", "/api/v1/messages", query_queue},
    {"GET", "/api/v1/messages/:partitionId/:transactionId", checked},
    {"DELETE", "/api/v1/messages/:partitionId/:transactionId", checked, Audit::yes},
    {"POST", "/api/v1/messages/:partitionId/:transactionId/retry", checked, Audit::yes},
    {"POST", "/api/v1/messages/:partitionId/:transactionId/dead-letter", checked, Audit::yes},
    {"GET", "/api/v1/dlq", query_queue},
    {"DELETE", "/api/v1/dlq", query_queue, Audit::yes},
    {"POST", "/api/v1/dlq/replay", checked, Audit::yes},
    {"POST", "/api/v1/dlq/delete", checked, Audit::yes},
    {"POST", "/api/v1/dlq/:id/replay", checked, Audit::yes},
    {"POST", "/api/v1/traces", checked},
    {"GET", "/api/v1/traces/names", tenant},
    {"GET", "/api/v1/traces/by-name/:name", tenant},
    {"GET", "/api/v1/traces/:partitionId/:transactionId", checked},

    // Status and analytics
    {"GET", "/api/v1/status", tenant},
    {"GET", "/api/v1/status/queues", tenant},
    {"GET", "/api/v1/status/queues/:queue", path_queue},
    {"GET", "/api/v1/status/analytics", query_queue},
    {"GET", "/api/v1/analytics/:view", tenant},
    {"GET", "/health", nothing},
    {"GET", "/status", nothing},
};

std::unexpected<Error> deny_limited(std::string_view reason) {
    return fail(Errc::forbidden, "Insufficient permissions: the token is limited to some queues, " +
                                     std::string(reason));
}

Result<void> check_query_queue(const auth::QueueLimit& limit, const Query& query) {
    if (!limit.limited()) {
        return {};
    }
    return query.text("queue").and_then([&](std::optional<std::string_view> queue) -> Result<void> {
        if (!queue || queue->empty()) {
            return deny_limited("so the queue parameter is required");
        }
        return limit.check(*queue);
    });
}

} // namespace

std::span<const RoutePolicy> route_policies() {
    return kPolicies;
}

RoutePolicy policy_of(const Route& route) {
    const auto* row = std::ranges::find_if(kPolicies, [&](const RoutePolicy& policy) {
        return policy.method == route.method && policy.pattern == route.pattern;
    });
    if (row != std::end(kPolicies)) {
        return *row;
    }
    const bool changes = route.method != "GET" && route.level != Level::open;
    return {route.method, route.pattern, Reach::broker, changes ? Audit::yes : Audit::no};
}

Result<void> check_unlimited(const auth::Identity& caller) {
    if (caller.queues.limited()) {
        return deny_limited("and this request reaches beyond them");
    }
    return {};
}

Result<void> check_unrestricted(const auth::Identity& caller) {
    if (!caller.tenant.empty()) {
        return fail(Errc::forbidden, "Insufficient permissions: the token is bound to a tenant, "
                                     "and this route concerns the whole broker");
    }
    return check_unlimited(caller);
}

Result<void> check_reach(Reach reach, const auth::Identity& caller, std::string_view queue_in_path,
                         const Query& query) {
    switch (reach) {
    case Reach::broker:
        break;
    case Reach::tenant:
        return check_unlimited(caller);
    case Reach::path_queue:
        return caller.queues.check(queue_in_path);
    case Reach::query_queue:
        return check_query_queue(caller.queues, query);
    case Reach::checked:
    case Reach::nothing:
        return {};
    }
    return check_unrestricted(caller);
}

} // namespace queen::http
