// The cluster-wide switches, the spool's status, and the commands to refresh, reload and lift a
// stop.
#include "base/json/json.hpp"
#include "broker/peers/switches.hpp"
#include "broker/produce/push.hpp"
#include "broker/statistics/statistics.hpp"
#include "http/parsing/body_object.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

#include <array>

namespace queen::http {
namespace {

using broker::SwitchKey;
using broker::SwitchStates;

Result<bool> read_enabled(std::string_view text) {
    if (const auto enabled = BodyObject(text, {"enabled"})["enabled"].boolean()) {
        return *enabled;
    }
    return fail(Errc::invalid_argument, "enabled (boolean) is required");
}

void write_count(json::Writer& writer, std::string_view name, std::uint64_t count) {
    writer.key(name).integer(static_cast<std::int64_t>(count));
}

void write_buffer(json::Writer& writer, const broker::SpoolStatus& status) {
    write_count(writer, "bufferedMessages", status.messages);
    writer.key("bufferHealthy").boolean(!status.write_failing);
}

Response get_maintenance(Call& call) {
    const SwitchStates states = call.engine().switches.known();
    const auto status = broker::spool_status(call.engine());
    std::string body;
    json::Writer writer(body);
    writer.begin_object().key("maintenanceMode").boolean(states.maintenance);
    writer.key("popMaintenanceMode").boolean(states.pop_maintenance);
    write_buffer(writer, status);
    writer.key("bufferStats").begin_object();
    write_count(writer, "pendingCount", status.messages);
    write_count(writer, "failedCount", status.rejected_messages);
    writer.key("dbHealthy").boolean(!status.replay_failing).end_object().end_object();
    co_return json_reply(std::move(body));
}

Response post_maintenance(Call& call) {
    QUEEN_TRY(const bool enabled, read_enabled(call.request().body));
    QUEEN_CHECK(call.engine().switches.set(SwitchKey::maintenance, enabled));
    std::string body;
    json::Writer writer(body);
    writer.begin_object().key("maintenanceMode").boolean(enabled);
    write_buffer(writer, broker::spool_status(call.engine()));
    writer.key("message").string(
        enabled ? "Maintenance mode ENABLED. All PUSHes routing to file buffer."
                : "Maintenance mode DISABLED. Background processor will drain buffer to DB.");
    writer.end_object();
    co_return json_reply(std::move(body));
}

Response get_buffers(Call& call) {
    const auto& settings = call.services().settings.spool;
    const auto status = broker::spool_status(call.engine());
    std::string body;
    json::Writer writer(body);
    writer.begin_object();
    write_count(writer, "pending", status.messages);
    write_count(writer, "failed", status.rejected_messages);
    write_count(writer, "files", status.files);
    write_count(writer, "damagedFiles", status.damaged_files);
    write_count(writer, "bytes", status.bytes);
    writer.key("maxBytes").integer(settings.max_bytes);
    writer.key("onOutage").boolean(settings.on_outage);
    writer.key("maintenanceMode").boolean(call.engine().switches.push_maintenance());
    writer.key("bufferHealthy").boolean(!status.write_failing);
    writer.key("dbHealthy").boolean(!status.replay_failing);
    writer.key("worker").integer(0).end_object();
    co_return json_reply(std::move(body));
}

Reply pop_maintenance_reply(bool paused, std::string_view message) {
    std::string body;
    json::Writer writer(body);
    writer.begin_object().key("popMaintenanceMode").boolean(paused);
    writer.key("message").string(message).end_object();
    return json_reply(std::move(body));
}

Response get_pop_maintenance(Call& call) {
    const bool paused = call.engine().switches.pops_paused();
    co_return pop_maintenance_reply(paused, paused ? "Pop maintenance mode is ENABLED."
                                                   : "Pop maintenance mode is DISABLED.");
}

Response post_pop_maintenance(Call& call) {
    QUEEN_TRY(const bool paused, read_enabled(call.request().body));
    QUEEN_CHECK(call.engine().switches.set(SwitchKey::pop_maintenance, paused));
    co_return pop_maintenance_reply(
        paused, paused ? "Pop maintenance mode ENABLED. All POPs will return empty."
                       : "Pop maintenance mode DISABLED. Normal POP operations resumed.");
}

Response get_kv_timers(Call& call) {
    const SwitchStates states = call.engine().switches.known();
    std::string body;
    json::Writer writer(body);
    writer.begin_object().key("kvEnabled").boolean(states.kv);
    writer.key("timersScheduleEnabled").boolean(states.timers_schedule);
    writer.key("timersFireEnabled").boolean(states.timers_fire);
    writer.key("quotaTenants").integer(0).key("quotaAgeMs").null(); // this broker has no quotas
    writer.key("quotaHot").boolean(false).end_object();
    co_return json_reply(std::move(body));
}

struct Change {
    SwitchKey key;
    bool enabled;
};

Result<std::vector<Change>> read_kv_timers(std::string_view text) {
    constexpr std::array<std::pair<std::string_view, SwitchKey>, 3> kFields{{
        {"kv", SwitchKey::kv},
        {"timersSchedule", SwitchKey::timers_schedule},
        {"timersFire", SwitchKey::timers_fire},
    }};
    const BodyObject body(text, {"kv", "timersSchedule", "timersFire"});
    std::vector<Change> changes;
    for (const auto& [name, key] : kFields) {
        if (const auto enabled = body[name].boolean()) {
            changes.push_back({key, *enabled});
        } else if (body[name].exists()) {
            return fail(Errc::invalid_argument, std::string(name) + " must be a boolean");
        }
    }
    if (changes.empty()) {
        return fail(Errc::invalid_argument,
                    "at least one of kv, timersSchedule, timersFire (boolean) is required");
    }
    return changes;
}

/// If a change fails, the earlier ones remain.
Response post_kv_timers(Call& call) {
    QUEEN_TRY(const auto changes, read_kv_timers(call.request().body));
    for (const Change& change : changes) {
        QUEEN_CHECK(call.engine().switches.set(change.key, change.enabled));
    }
    co_return co_await get_kv_timers(call);
}

Response get_shared_state(Call& call) {
    const SwitchStates states = call.engine().switches.known();
    std::string body;
    json::Writer writer(body);
    writer.begin_object().key("enabled").boolean(false);
    writer.key("reason").string("brokers share their state through the database");
    writer.key("maintenance_mode").boolean(states.maintenance);
    writer.key("pop_maintenance_mode").boolean(states.pop_maintenance).end_object();
    co_return json_reply(std::move(body));
}

Response post_refresh(Call& call) {
    QUEEN_TRY(const broker::Refreshed refreshed, call.engine().statistics.refresh());
    std::string body;
    json::Writer writer(body);
    writer.begin_object().key("success").boolean(true).key("refreshed").boolean(true);
    writer.key("queues").integer(refreshed.queues);
    writer.key("partitions").integer(refreshed.partitions);
    writer.key("written").integer(refreshed.written);
    writer.key("tookMs").integer(refreshed.took.count()).end_object();
    co_return json_reply(std::move(body));
}

Response post_reload(Call& call) {
    QUEEN_TRY(std::string report, call.services().reload());
    co_return json_reply(std::move(report));
}

Response delete_stop(Call& call) {
    QUEEN_TRY(const bool lifted, call.services().lift_stop(std::string(call.parameter("id"))));
    if (!lifted) {
        co_return fail(Errc::not_found, "there is no such stop; it may have been lifted already");
    }
    co_return json_reply(R"({"lifted":true})");
}

constexpr Route kSystemRoutes[] = {
    {"GET", "/api/v1/system/maintenance", Level::admin, get_maintenance},
    {"POST", "/api/v1/system/maintenance", Level::admin, post_maintenance,
     "push maintenance failed"},
    {"GET", "/api/v1/status/buffers", Level::read_only, get_buffers},
    {"GET", "/api/v1/system/maintenance/pop", Level::admin, get_pop_maintenance},
    {"POST", "/api/v1/system/maintenance/pop", Level::admin, post_pop_maintenance,
     "pop maintenance failed"},
    {"GET", "/api/v1/system/kv-timers", Level::admin, get_kv_timers},
    {"POST", "/api/v1/system/kv-timers", Level::admin, post_kv_timers, "kv-timers failed"},
    {"GET", "/api/v1/system/shared-state", Level::admin, get_shared_state},
    {"POST", "/api/v1/stats/refresh", Level::admin, post_refresh, "stats refresh failed"},
    {"POST", "/api/v1/system/reload", Level::admin, post_reload},
    {"DELETE", "/api/v1/system/stops/:id", Level::admin, delete_stop},
};

} // namespace

std::span<const Route> system_routes() {
    return kSystemRoutes;
}

} // namespace queen::http
