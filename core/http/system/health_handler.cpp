#include "base/json/json.hpp"
#include "broker/peers/readiness.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

namespace queen::http {
namespace {

constexpr std::string_view kEngine = "queen-broker"; // free text to clients

/// Only a keyword: the route needs no token, and the error message names hosts.
std::string_view reason_for(const Error& error) {
    constexpr std::string_view kReadOnlyTransaction = "25006";
    if (error.sqlstate == kReadOnlyTransaction) {
        return "read_only";
    }
    return error.code == Errc::timeout ? "timeout" : "unavailable";
}

Reply not_ready(std::string_view reason) {
    return json_reply(R"({"status":"not_ready","reason":)" + json::quoted(reason) + "}", 503);
}

Response get_liveness(Call& /*call*/) {
    co_return json_reply(R"({"status":"alive"})");
}

Response get_readiness(Call& call) {
    if (const auto& disk_full = call.services().disk_full; disk_full && disk_full()) {
        co_return not_ready("disk_full");
    }
    const auto ready = co_await call.engine().readiness.check();
    co_return ready ? json_reply(R"({"status":"ready"})") : not_ready(reason_for(ready.error()));
}

Response get_health(Call& call) {
    const auto ready = co_await call.engine().readiness.check();
    std::string body;
    json::Writer writer(body);
    writer.begin_object().key("status").string(ready ? "healthy" : "unhealthy");
    writer.key("database").string(ready ? "connected" : "disconnected");
    writer.key("engine").string(kEngine);
    writer.key("version").string(call.services().version).end_object();
    co_return json_reply(std::move(body), ready ? 200 : 503);
}

Response get_status(Call& call) {
    const Services& services = call.services();
    std::string body;
    json::Writer writer(body);
    writer.begin_object().key("status").string("ok").key("engine").string(kEngine);
    writer.key("serverId").string(services.settings.server_id);
    writer.key("version").string(services.version).key("plugins");
    services.plugins(writer);
    writer.key("timers").begin_object();
    writer.key("firing").boolean(services.timers_fired && services.timers_fired());
    writer.end_object().end_object();
    co_return json_reply(std::move(body));
}

constexpr Route kHealthRoutes[] = {
    {"GET", "/health", Level::page, get_health},
    {"GET", "/health/live", Level::open, get_liveness},
    {"GET", "/health/ready", Level::open, get_readiness},
    {"GET", "/status", Level::read_only, get_status},
};

} // namespace

std::span<const Route> health_routes() {
    return kHealthRoutes;
}

} // namespace queen::http
