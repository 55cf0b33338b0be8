// http/system/system_handler.cpp - the switches of all brokers, and the statistics.
#include "base/json.hpp"
#include "broker/cluster/switches.hpp"
#include "broker/push/push.hpp"
#include "broker/stats/statistics.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace queen::http {
namespace {

// The one field of a switch's body; answers the call when it is not there.
std::optional<bool> read_enabled(const std::shared_ptr<Call>& call) {
    const auto document = json::Document::parse(call->request().body);
    const auto enabled = document ? document->root()["enabled"].boolean() : std::nullopt;
    if (!enabled) {
        call->reply(error_reply({Errc::invalid_argument, "enabled (boolean) is required", {}}));
    }
    return enabled;
}

void write_count(json::Writer& writer, std::string_view name, std::uint64_t count) {
    writer.key(name).integer(static_cast<std::int64_t>(count));
}

void write_buffer(json::Writer& writer, const broker::SpoolStatus& status) {
    write_count(writer, "bufferedMessages", status.messages);
    writer.key("bufferHealthy").boolean(!status.write_failing);
}

Reply push_maintenance(bool enabled, const broker::SpoolStatus& status) {
    Reply reply;
    json::Writer writer(reply.body);
    writer.begin_object().key("maintenanceMode").boolean(enabled);
    write_buffer(writer, status);
    writer.key("message").string(
        enabled ? "Maintenance mode ENABLED. All PUSHes routing to file buffer."
                : "Maintenance mode DISABLED. Background processor will drain buffer to DB.");
    writer.end_object();
    return reply;
}

Reply pop_maintenance(bool paused, std::string_view message) {
    Reply reply;
    json::Writer(reply.body)
        .begin_object()
        .key("popMaintenanceMode")
        .boolean(paused)
        .key("message")
        .string(message)
        .end_object();
    return reply;
}

// This broker has no quotas.
Reply kv_timers(const SwitchStates& states) {
    Reply reply;
    json::Writer writer(reply.body);
    writer.begin_object().key("kvEnabled").boolean(states.kv);
    writer.key("timersScheduleEnabled").boolean(states.timers_schedule);
    writer.key("timersFireEnabled").boolean(states.timers_fire);
    writer.key("quotaTenants").integer(0).key("quotaAgeMs").null();
    writer.key("quotaHot").boolean(false).end_object();
    return reply;
}

using WantedSwitches = std::vector<std::pair<SwitchKey, bool>>;

// What a body of kv-timers asks for; an answer when it cannot be had. Nothing is set then.
tl::expected<WantedSwitches, Reply> read_kv_timers(const std::string& body) {
    constexpr std::array<std::pair<std::string_view, SwitchKey>, 3> kFields{{
        {"kv", SwitchKey::kv},
        {"timersSchedule", SwitchKey::timers_schedule},
        {"timersFire", SwitchKey::timers_fire},
    }};
    const auto refuse = [](std::string text) {
        return tl::unexpected(error_reply({Errc::invalid_argument, std::move(text), {}}));
    };
    WantedSwitches wanted;
    const auto document = json::Document::parse(body);
    for (const auto& [name, key] : kFields) {
        const auto field = document ? document->root()[name] : json::Value();
        if (field.is(json::Kind::missing)) {
            continue;
        }
        const auto enabled = field.boolean();
        if (!enabled) {
            return refuse(std::string(name) + " must be a boolean");
        }
        wanted.emplace_back(key, *enabled);
    }
    if (wanted.empty()) {
        return refuse("at least one of kv, timersSchedule, timersFire (boolean) is required");
    }
    return wanted;
}

// One after the other; of two the first holds when the second fails.
void set_from(const std::shared_ptr<Call>& call, const WantedSwitches& wanted, std::size_t at) {
    auto& switches = call->engine().switches;
    if (at == wanted.size()) {
        call->reply(kv_timers(switches.known()));
        return;
    }
    switches.set(wanted[at].first, wanted[at].second,
                 [call, wanted, at](const Result<SwitchStates>& set) {
                     call->guard([&] {
                         if (set) {
                             set_from(call, wanted, at + 1);
                         } else {
                             call->reply(error_reply(set.error(), "kv-timers failed"));
                         }
                     });
                 });
}

} // namespace

void get_maintenance(const std::shared_ptr<Call>& call) {
    const SwitchStates states = call->engine().switches.known();
    const auto status = broker::spool_status(call->engine());
    std::string body;
    json::Writer writer(body);
    writer.begin_object().key("maintenanceMode").boolean(states.maintenance);
    writer.key("popMaintenanceMode").boolean(states.pop_maintenance);
    write_buffer(writer, status);
    writer.key("bufferStats").begin_object();
    write_count(writer, "pendingCount", status.messages);
    write_count(writer, "failedCount", status.rejected_messages);
    writer.key("dbHealthy").boolean(!status.replay_failing).end_object().end_object();
    call->reply(json_reply(std::move(body)));
}

void set_maintenance(const std::shared_ptr<Call>& call) {
    const auto enabled = read_enabled(call);
    if (!enabled) {
        return;
    }
    call->engine().switches.set(
        SwitchKey::maintenance, *enabled,
        [call, enabled = *enabled](const Result<SwitchStates>& set) {
            call->guard([&] {
                call->reply(set ? push_maintenance(enabled, broker::spool_status(call->engine()))
                                : error_reply(set.error(), "push maintenance failed"));
            });
        });
}

void spool_status(const std::shared_ptr<Call>& call) {
    const Services& services = call->services();
    const auto status = broker::spool_status(services.engine);
    std::string body;
    json::Writer writer(body);
    writer.begin_object();
    write_count(writer, "pending", status.messages);
    write_count(writer, "failed", status.rejected_messages);
    write_count(writer, "files", status.files);
    write_count(writer, "damagedFiles", status.damaged_files);
    write_count(writer, "bytes", status.bytes);
    writer.key("maxBytes").integer(services.settings.spool.max_bytes);
    writer.key("onOutage").boolean(services.settings.spool.on_outage);
    writer.key("maintenanceMode").boolean(services.engine.switches.push_maintenance());
    writer.key("bufferHealthy").boolean(!status.write_failing);
    writer.key("dbHealthy").boolean(!status.replay_failing);
    writer.key("worker").integer(0).end_object();
    call->reply(json_reply(std::move(body)));
}

void get_pop_maintenance(const std::shared_ptr<Call>& call) {
    const bool paused = call->engine().switches.pops_paused();
    call->reply(pop_maintenance(paused, paused ? "Pop maintenance mode is ENABLED."
                                               : "Pop maintenance mode is DISABLED."));
}

void set_pop_maintenance(const std::shared_ptr<Call>& call) {
    const auto enabled = read_enabled(call);
    if (!enabled) {
        return;
    }
    call->engine().switches.pause_pops(
        *enabled, [call, enabled = *enabled](const Result<SwitchStates>& set) {
            call->guard([&] {
                call->reply(!set ? error_reply(set.error(), "pop maintenance failed")
                                 : pop_maintenance(
                                       enabled, enabled ? "Pop maintenance mode ENABLED. All POPs "
                                                          "will return empty."
                                                        : "Pop maintenance mode DISABLED. Normal "
                                                          "POP operations resumed."));
            });
        });
}

void get_kv_timers(const std::shared_ptr<Call>& call) {
    call->reply(kv_timers(call->engine().switches.known()));
}

void set_kv_timers(const std::shared_ptr<Call>& call) {
    auto wanted = read_kv_timers(call->request().body);
    if (!wanted) {
        call->reply(std::move(wanted).error());
        return;
    }
    set_from(call, *wanted, 0);
}

void shared_state(const std::shared_ptr<Call>& call) {
    const SwitchStates states = call->engine().switches.known();
    Reply reply;
    json::Writer(reply.body)
        .begin_object()
        .key("enabled")
        .boolean(false)
        .key("reason")
        .string("brokers share their state through the database")
        .key("maintenance_mode")
        .boolean(states.maintenance)
        .key("pop_maintenance_mode")
        .boolean(states.pop_maintenance)
        .end_object();
    call->reply(std::move(reply));
}

void refresh_statistics(const std::shared_ptr<Call>& call) {
    call->engine().statistics.refresh([call](const Result<broker::Refreshed>& outcome) {
        call->guard([&] {
            if (!outcome) {
                call->reply(error_reply(outcome.error(), "stats refresh failed"));
                return;
            }
            Reply reply;
            json::Writer(reply.body)
                .begin_object()
                .key("success")
                .boolean(true)
                .key("refreshed")
                .boolean(outcome->refreshed)
                .key("queues")
                .integer(outcome->queues)
                .key("partitions")
                .integer(outcome->partitions)
                .key("written")
                .integer(outcome->written)
                .key("tookMs")
                .integer(outcome->took.count())
                .end_object();
            call->reply(std::move(reply));
        });
    });
}

std::span<const Route> system_routes() {
    static constexpr Route kRoutes[] = {
        {"GET", "/api/v1/system/kv-timers", Level::admin, get_kv_timers},
        {"POST", "/api/v1/system/kv-timers", Level::admin, set_kv_timers},
        {"POST", "/api/v1/stats/refresh", Level::admin, refresh_statistics},
        {"GET", "/api/v1/status/buffers", Level::read_only, spool_status},
        {"GET", "/api/v1/system/maintenance", Level::admin, get_maintenance},
        {"POST", "/api/v1/system/maintenance", Level::admin, set_maintenance},
        {"GET", "/api/v1/system/maintenance/pop", Level::admin, get_pop_maintenance},
        {"POST", "/api/v1/system/maintenance/pop", Level::admin, set_pop_maintenance},
        {"GET", "/api/v1/system/shared-state", Level::admin, shared_state},
    };
    return kRoutes;
}

} // namespace queen::http
