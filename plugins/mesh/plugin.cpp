// The plugin's options and entry point. No other file of the plugin depends on how it is loaded.
#include "mesh.hpp"

#include <queen/plugin/entry.hpp>

#include <utility>

namespace {

namespace plugin = queen::plugin;
namespace mesh = queen::mesh;
using namespace std::chrono_literals;

constexpr queen_option kOptions[] = {
    plugin::boolean("enabled", {.fallback = "true", .env = "QUEEN_SYNC_ENABLED"},
                    "Exchange hints with peers."),
    plugin::text(
        "peers", {.fallback = "", .env = "QUEEN_MESH_PEERS"},
        "Comma-separated host[:port] list of the other brokers. An empty list disables the mesh."),
    plugin::text("listen", {.fallback = "127.0.0.1"},
                 "Address to listen on: an IP address, localhost, or * for all interfaces."),
    plugin::integer(
        "port", {.unit = "", .fallback = "6633", .min = 1, .max = 65'535, .env = "QUEEN_MESH_PORT"},
        "Port to listen on, and the default port of peers."),
    plugin::text("secret", {.fallback = "", .env = "QUEEN_SYNC_SECRET"},
                 "Shared secret for peer authentication, or file:PATH. An empty value disables "
                 "authentication."),
    plugin::boolean("require_secret", {.fallback = "true"},
                    "Do not start without a secret, unless listen is a loopback address."),
    plugin::boolean("require_challenge", {.fallback = "true"},
                    "Reject peers that use the old handshake, which can be replayed."),
    plugin::duration("heartbeat",
                     {.fallback = "1s", .min = 100ms, .max = 60s, .env = "QUEEN_SYNC_HEARTBEAT_MS"},
                     "Interval between heartbeats to each peer."),
    plugin::duration(
        "dead_threshold",
        {.fallback = "5s", .min = 200ms, .max = 300s, .env = "QUEEN_SYNC_DEAD_THRESHOLD_MS"},
        "Time without traffic after which a peer is considered dead and disconnected."),
    plugin::integer("connections",
                    {.unit = "connections", .fallback = "256", .min = 1, .max = 10'000},
                    "Maximum number of inbound connections. At the limit, unidentified connections "
                    "are closed first."),
    plugin::integer("hints_per_second",
                    {.unit = "hints", .fallback = "200000", .min = 1'000, .max = 100'000'000},
                    "Maximum rate of hints read from one peer. The excess waits at the sender."),
    plugin::integer("bytes_per_second",
                    {.unit = "bytes", .fallback = "67108864", .min = 65'536, .max = 10'000'000'000},
                    "Maximum rate of bytes read from one peer. The excess waits at the sender."),
    plugin::text("server_id", {.inherits = "server_id"},
                 "Unique name that identifies this broker to its peers."),
    plugin::text("udp_peers", {.fallback = "", .env = "QUEEN_UDP_PEERS"}, "Legacy alias of peers."),
    plugin::integer("udp_notify_port",
                    {.unit = "", .fallback = "0", .max = 65'535, .env = "QUEEN_UDP_NOTIFY_PORT"},
                    "Legacy alias of port. 0 means unset."),
};

std::unique_ptr<plugin::MeshLink> make(plugin::MeshPluginHost& host) {
    mesh::Options options;
    options.enabled = host.boolean("enabled");
    const std::size_t port = mesh::older_port(host.size("port"), host.size("udp_notify_port"));
    options.listen = {mesh::parse_listen(host.string("listen")), static_cast<std::uint16_t>(port)};
    options.peers = mesh::parse_peers(
        mesh::older_peers(host.string("peers"), host.string("udp_peers")), options.listen.port);
    options.secret = host.string("secret");
    options.require_secret = host.boolean("require_secret");
    options.require_challenge = host.boolean("require_challenge");
    options.heartbeat = host.duration("heartbeat");
    options.dead_threshold = host.duration("dead_threshold");
    options.connections = host.size("connections");
    options.hints_per_second = host.size("hints_per_second");
    options.bytes_per_second = host.size("bytes_per_second");
    options.server_id = host.string("server_id");
    const auto log = [&host](plugin::LogLevel level, std::string_view line) {
        host.log(level, line);
    };
    return std::make_unique<mesh::Mesh>(std::move(options), host.clock(), host, log);
}

} // namespace

QUEEN_PLUGIN("queen.mesh", "1.0.0", kOptions, QUEEN_MESH, plugin::mesh<make>)
