#include "base/json.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

namespace queen::http {
namespace {

/// Scrapers and proxies must not answer with the figures of some earlier moment.
Reply fresh(Reply reply) {
    reply.headers.emplace_back("Cache-Control", "no-cache");
    return reply;
}

} // namespace

void metrics(const std::shared_ptr<Call>& call) {
    std::string body;
    json::Writer writer(body);
    call->services().metrics(writer);
    call->reply(fresh(json_reply(std::move(body))));
}

void metrics_prometheus(const std::shared_ptr<Call>& call) {
    call->services().prometheus([call](Reply reply) { call->reply(fresh(std::move(reply))); });
}

std::span<const Route> metrics_routes() {
    static constexpr Route kRoutes[] = {
        {"GET", "/metrics", Level::page, metrics},
        {"GET", "/metrics/prometheus", Level::page, metrics_prometheus},
    };
    return kRoutes;
}

} // namespace queen::http
