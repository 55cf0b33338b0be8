#include "base/json.hpp"
#include "broker/admin/readiness.hpp"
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

} // namespace

void liveness(const std::shared_ptr<Call>& call) {
    call->reply(json_reply(R"({"status":"alive"})"));
}

void readiness(const std::shared_ptr<Call>& call) {
    if (const auto& disk_full = call->services().disk_full; disk_full && disk_full()) {
        call->reply(json_reply(R"({"status":"not_ready","reason":"disk_full"})", 503));
        return;
    }
    call->engine().readiness.check([call](const Result<void>& ready) {
        call->guard([&] {
            std::string body;
            json::Writer writer(body);
            writer.begin_object().key("status").string(ready ? "ready" : "not_ready");
            if (!ready) {
                writer.key("reason").string(reason_for(ready.error()));
            }
            writer.end_object();
            call->reply(json_reply(std::move(body), ready ? 200 : 503));
        });
    });
}

void health(const std::shared_ptr<Call>& call) {
    call->engine().readiness.check([call](const Result<void>& ping) {
        call->guard([&] {
            std::string body;
            json::Writer writer(body);
            writer.begin_object();
            writer.key("status").string(ping ? "healthy" : "unhealthy");
            writer.key("database").string(ping ? "connected" : "disconnected");
            writer.key("engine").string(kEngine);
            writer.key("version").string(call->services().version);
            writer.end_object();
            call->reply(json_reply(std::move(body), ping ? 200 : 503));
        });
    });
}

void status(const std::shared_ptr<Call>& call) {
    std::string body;
    json::Writer writer(body);
    writer.begin_object().key("status").string("ok").key("engine").string(kEngine);
    writer.key("version").string(call->services().version).key("plugins");
    call->services().plugins(writer);
    const auto& fired = call->services().timers_fired;
    writer.key("timers").begin_object();
    writer.key("firing").boolean(fired && fired());
    writer.end_object();
    writer.end_object();
    call->reply(json_reply(std::move(body)));
}

void candidates(const std::shared_ptr<Call>& call) {
    std::string body;
    json::Writer writer(body);
    call->services().candidates(writer);
    call->reply(json_reply(std::move(body)));
}

void reload(const std::shared_ptr<Call>& call) {
    call->services().reload([call](Result<std::string> report) {
        call->reply(report ? json_reply(std::move(*report)) : error_reply(report.error()));
    });
}

void mesh(const std::shared_ptr<Call>& call) {
    std::string body;
    json::Writer writer(body);
    call->services().mesh(writer);
    call->reply(json_reply(std::move(body)));
}

std::span<const Route> health_routes() {
    static constexpr Route kRoutes[] = {
        {"GET", "/api/v1/system/candidates", Level::admin, candidates},
        {"POST", "/api/v1/system/reload", Level::admin, reload},
        {"GET", "/internal/api/inter-instance/stats", Level::admin, mesh},
        {"GET", "/health", Level::page, health},
        {"GET", "/health/live", Level::open, liveness},
        {"GET", "/health/ready", Level::open, readiness},
        {"GET", "/status", Level::read_only, status},
    };
    return kRoutes;
}

} // namespace queen::http
