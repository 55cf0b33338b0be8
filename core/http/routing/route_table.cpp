#include "http/routing/route_table.hpp"

#include "base/assert.hpp"
#include "http/kv/kv_handler.hpp"
#include "http/routing/handlers.hpp"

#include <algorithm>

namespace queen::http {
namespace {

// The pop routes refuse HEAD: it would lease, or with autoAck consume, messages nobody is shown.
constexpr Route kRoutes[] = {
    {"POST", "/api/v1/push", push},
    {"GET", "/api/v1/pop/queue/:queue", pop_wildcard, false},
    {"GET", "/api/v1/pop/queue/:queue/partition/:partition", pop_pinned, false},
    {"GET", "/api/v1/pop", pop_discovery, false},
    {"POST", "/api/v1/ack", ack_one},
    {"POST", "/api/v1/ack/batch", ack_batch},
    {"POST", "/api/v1/lease/:leaseId/extend", extend_lease},
    {"POST", "/api/v1/transaction", transaction},
    {"POST", "/api/v1/configure", configure},
    {"GET", "/api/v1/resources/queues", list_queues},
    {"GET", "/api/v1/resources/queues/:queue", queue_detail},
    {"DELETE", "/api/v1/resources/queues/:queue", delete_queue},
    {"GET", "/api/v1/resources/queues/:queue/depth", queue_depth},
    {"GET", "/api/v1/resources/queues/:queue/sizes", queue_sizes},
    {"GET", "/api/v1/resources/overview", overview},
    {"GET", "/api/v1/resources/namespaces", list_namespaces},
    {"GET", "/api/v1/resources/tasks", list_tasks},
    {"GET", "/api/v1/resources/search/:list", search_resources},
    {"GET", "/api/v1/system/candidates", candidates},
    {"POST", "/api/v1/system/reload", reload},
    {"GET", "/internal/api/inter-instance/stats", mesh},
    {"GET", "/health", health},
    {"GET", "/health/live", liveness},
    {"GET", "/health/ready", readiness},
    {"GET", "/status", status},
    {"GET", "/metrics", metrics},
    {"GET", "/metrics/prometheus", metrics_prometheus},
    {"GET", "/openapi.json", openapi},
    {"GET", "/", console_page},
    {"GET", "/console/:file", console_asset},

    {"GET", "/api/v1/messages", list_messages},
    {"GET", "/api/v1/messages/:partitionId/:transactionId", message_detail},
    {"DELETE", "/api/v1/messages/:partitionId/:transactionId", delete_message},
    {"POST", "/api/v1/messages/:partitionId/:transactionId/retry", retry_message},

    {"GET", "/api/v1/dlq", list_letters},
    {"DELETE", "/api/v1/dlq", purge_letters},
    {"POST", "/api/v1/dlq/replay", replay_letters},
    {"POST", "/api/v1/dlq/:id/replay", replay_letter},

    {"GET", "/api/v1/consumer-groups", list_groups},
    {"GET", "/api/v1/consumer-groups/lagging", lagging_groups},
    {"POST", "/api/v1/consumer-groups/positions", group_positions},
    {"GET", "/api/v1/consumer-groups/:group", group_detail},
    {"DELETE", "/api/v1/consumer-groups/:group", delete_group},
    {"DELETE", "/api/v1/consumer-groups/:group/queues/:queue", delete_group_in_queue},
    {"POST", "/api/v1/consumer-groups/:group/subscription", subscribe_group},
    {"POST", "/api/v1/consumer-groups/:group/queues/:queue/seek", seek_group},
    {"POST", "/api/v1/consumer-groups/:group/queues/:queue/partitions/:partition/seek",
     seek_partition},

    {"POST", "/api/v1/timers", change_timers},
    {"GET", "/api/v1/timers/:queue", list_timers},
    {"GET", "/api/v1/timers/:queue/*timerKey", peek_timer},
    {"DELETE", "/api/v1/timers/:queue/*timerKey", cancel_timer},
    {"GET", "/api/v1/system/kv-timers", get_kv_timers},
    {"POST", "/api/v1/system/kv-timers", set_kv_timers},

    {"POST", "/api/v1/stats/refresh", refresh_statistics},
    {"GET", "/api/v1/status", status_summary},
    {"GET", "/api/v1/status/queues", status_queues},
    {"GET", "/api/v1/status/queues/:queue", status_queue},
    {"GET", "/api/v1/status/analytics", status_pushes},
    {"GET", "/api/v1/status/buffers", spool_status},
    {"GET", "/api/v1/analytics/:view", analytics_view},

    {"GET", "/api/v1/system/maintenance", get_maintenance},
    {"POST", "/api/v1/system/maintenance", set_maintenance},
    {"GET", "/api/v1/system/maintenance/pop", get_pop_maintenance},
    {"POST", "/api/v1/system/maintenance/pop", set_pop_maintenance},
    {"GET", "/api/v1/system/shared-state", shared_state},

    {"POST", "/api/v1/traces", add_trace},
    {"GET", "/api/v1/traces/names", trace_names},
    {"GET", "/api/v1/traces/by-name/:name", traces_by_name},
    {"GET", "/api/v1/traces/:partitionId/:transactionId", traces_of_message},

    {"POST", "/api/v1/kv", kv::batch},
    {"GET", "/api/v1/kv/:ns/*key", kv::get_key},
    {"PUT", "/api/v1/kv/:ns/*key", kv::put_key},
    {"DELETE", "/api/v1/kv/:ns/*key", kv::delete_key},
    {"GET", "/api/v1/resources/kv/namespaces", kv::list_namespaces},
    {"POST", "/api/v1/resources/kv/list", kv::list_keys},
    {"POST", "/api/v1/locks", kv::locks},

    {"POST", "/streams/v1/queries", register_stream_query},
    {"POST", "/streams/v1/state/get", get_stream_state},
    {"POST", "/streams/v1/state/partitions", list_stream_partitions},
    {"POST", "/streams/v1/claim", claim_stream_partitions},
    {"POST", "/streams/v1/cycle", commit_stream_cycle},

    {"POST", "/api/v1/fetch", fetch},
    {"POST", "/api/v1/partitions/changed", changed_partitions},

    {"GET", "/auth/me", auth_me},
    {"GET", "/auth/login", auth_login},
    {"POST", "/auth/logout", auth_logout},

    {"DELETE", "/api/v1/resources/tenant", delete_tenant},
};

std::vector<std::string_view> split(std::string_view pattern) {
    std::vector<std::string_view> segments;
    QUEEN_ASSERT(!pattern.empty() && pattern.front() == '/', "a pattern begins with a slash");
    while (!pattern.empty()) {
        pattern.remove_prefix(1);
        const std::size_t slash = pattern.find('/');
        segments.push_back(pattern.substr(0, slash));
        pattern.remove_prefix(slash == std::string_view::npos ? pattern.size() : slash);
    }
    return segments;
}

} // namespace

std::span<const Route> all_routes() {
    return kRoutes;
}

RouteTable::RouteTable(std::span<const Route> routes) {
    entries_.reserve(routes.size());
    for (const Route& route : routes) {
        auto segments = split(route.pattern);
        const bool rest = segments.back().starts_with('*');
        entries_.push_back({&route, std::move(segments), rest});
    }
}

bool RouteTable::fits(const Entry& entry, const std::vector<std::string>& segments) noexcept {
    const std::size_t fixed = entry.segments.size() - (entry.rest ? 1 : 0);
    if (entry.rest ? segments.size() <= fixed : segments.size() != fixed) {
        return false;
    }
    for (std::size_t i = 0; i < fixed; ++i) {
        if (!entry.segments[i].starts_with(':') && entry.segments[i] != segments[i]) {
            return false;
        }
    }
    return true;
}

Parameters RouteTable::parameters_of(const Entry& entry, const std::vector<std::string>& segments) {
    Parameters parameters;
    for (std::size_t i = 0; i < entry.segments.size(); ++i) {
        if (entry.segments[i].starts_with(':')) {
            parameters.emplace_back(entry.segments[i].substr(1), segments[i]);
        } else if (entry.segments[i].starts_with('*')) {
            std::string rest = segments[i];
            for (std::size_t j = i + 1; j < segments.size(); ++j) {
                rest.append("/").append(segments[j]);
            }
            parameters.emplace_back(entry.segments[i].substr(1), std::move(rest));
        }
    }
    return parameters;
}

RouteTable::Match RouteTable::find(std::string_view method,
                                   const std::vector<std::string>& segments) const {
    Match match;
    for (const Entry& entry : entries_) {
        if (!fits(entry, segments)) {
            continue;
        }
        const Route& route = *entry.route;
        const bool head = route.method == "GET" && route.head;
        if (route.method == method || (head && method == "HEAD")) {
            match.route = &route;
            match.parameters = parameters_of(entry, segments);
            match.allowed.clear();
            return match;
        }
        match.allowed.push_back(route.method);
        if (head) {
            match.allowed.push_back("HEAD");
        }
    }
    std::sort(match.allowed.begin(), match.allowed.end());
    match.allowed.erase(std::unique(match.allowed.begin(), match.allowed.end()),
                        match.allowed.end());
    return match;
}

} // namespace queen::http
