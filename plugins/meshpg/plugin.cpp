// The plugin's options and entry point. No other file of the plugin depends on how it is loaded.
#include "meshpg.hpp"
#include "pooler_check.hpp"

#include <queen/plugin/entry.hpp>

#include <utility>

namespace {

namespace plugin = queen::plugin;
namespace meshpg = queen::meshpg;
using namespace std::chrono_literals;

constexpr queen_option kOptions[] = {
    plugin::boolean("enabled", {.fallback = "true", .env = "QUEEN_SYNC_ENABLED"},
                    "Exchange hints with other brokers."),
    plugin::text("channel", {.fallback = "queen_mesh"},
                 "LISTEN/NOTIFY channel that all brokers share."),
    plugin::duration("heartbeat", {.fallback = "5s", .min = 500ms, .max = 60s},
                     "Interval between heartbeats. Each is a small transaction."),
    plugin::duration("dead_threshold", {.fallback = "15s", .min = 1s, .max = 300s},
                     "Time without traffic after which a peer is considered dead. Hints are sent "
                     "only while a peer is alive."),
    plugin::integer(
        "hints_per_second",
        {.unit = "hints", .fallback = "200000", .min = 1'000, .max = 100'000'000},
        "Maximum rate of hints accepted from one database connection. The excess is dropped."),
    plugin::text("server_id", {.inherits = "server_id"},
                 "Unique name that identifies this broker to its peers."),
};

std::unique_ptr<plugin::MeshLink> make(plugin::MeshPluginHost& host) {
    meshpg::Options options;
    options.enabled = host.boolean("enabled");
    options.channel = host.string("channel");
    options.conninfo = host.conninfo();
    options.latest_conninfo = [&host] { return host.conninfo(); };
    options.heartbeat = host.duration("heartbeat");
    options.dead_threshold = host.duration("dead_threshold");
    options.hints_per_second = host.size("hints_per_second");
    options.server_id = host.string("server_id");
    if (options.enabled && !options.conninfo.empty() &&
        meshpg::is_transaction_pooler(options.conninfo)) {
        throw plugin::ConfigError("", "LISTEN does not work through a pooler in transaction mode: "
                                      "use session mode, a direct connection, or the mesh plugin");
    }
    const auto log = [&host](plugin::LogLevel level, std::string_view line) {
        host.log(level, line);
    };
    return std::make_unique<meshpg::MeshPg>(std::move(options), host.clock(), host, log);
}

} // namespace

QUEEN_PLUGIN("queen.meshpg", "1.0.0", kOptions, QUEEN_MESH, plugin::mesh<make>)
