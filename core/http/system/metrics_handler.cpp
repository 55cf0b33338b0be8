// The metrics of this broker, and the reports on its candidate sources and meshes.
#include "base/json/json.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "metrics/page.hpp"

namespace queen::http {
namespace {

Reply written_by(const std::function<void(json::Writer&)>& write) {
    std::string body;
    json::Writer writer(body);
    write(writer);
    return json_reply(std::move(body));
}

/// Keeps proxies from responding with old metrics.
Reply uncached(Reply reply) {
    reply.headers.emplace_back("Cache-Control", "no-cache");
    return reply;
}

Response get_metrics(Call& call) {
    co_return uncached(written_by(call.services().metrics));
}

Response get_prometheus(Call& call) {
    Reply reply;
    reply.content_type = metrics::Page::kContentType;
    reply.body = co_await call.services().prometheus();
    co_return uncached(std::move(reply));
}

Response get_candidates(Call& call) {
    co_return written_by(call.services().candidates);
}

Response get_mesh(Call& call) {
    co_return written_by(call.services().mesh);
}

constexpr Route kMetricsRoutes[] = {
    {"GET", "/metrics", Level::metrics, get_metrics},
    {"GET", "/metrics/prometheus", Level::metrics, get_prometheus},
    {"GET", "/api/v1/system/candidates", Level::admin, get_candidates},
    {"GET", "/internal/api/inter-instance/stats", Level::admin, get_mesh},
};

} // namespace

std::span<const Route> metrics_routes() {
    return kMetricsRoutes;
}

} // namespace queen::http
