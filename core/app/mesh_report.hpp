#pragma once
#include "base/json/json.hpp"
#include "broker/meshes.hpp"
#include "broker/peers/peer_hints.hpp"
#include "pluginhost/plugin_host.hpp"

#include <vector>

namespace queen::app {

/// Writes the response of GET /internal/api/inter-instance/stats, combined over all meshes:
/// {messages_sent, messages_received, messages_dropped, handshake_failures, servers_alive,
/// servers_dead, peers: [{mesh, address, server_id, connected, alive, silent_ms, sent, received,
/// dropped, queued}], hints: {published, heard, refused, ...}, meshes: [{name, id, version, loaded,
/// paused, verdict, faults, stats}]}.
///
/// The message counts are mesh frames, summed over the peers. The handshake and server counts come
/// from each mesh's handshake_failures_total, servers_alive and servers_dead metrics. For a mesh
/// without them, failures count as 0 and the servers are counted from its peer list.
/// @param server_id of this broker. Its own address among the peers gets `this_broker`.
/// @param waiting the number of hints that are waiting for a worker
/// @param resync_pending whether the broker has yet to poll for hints that it may have missed
/// @thread any except the network thread, because it calls every mesh plugin
void write_mesh(json::Writer& writer, std::string_view server_id, const broker::Meshes& meshes,
                const broker::PeerHints::Stats& hints, std::size_t waiting, bool resync_pending,
                const std::vector<pluginhost::PluginStatus>& plugins);

} // namespace queen::app
