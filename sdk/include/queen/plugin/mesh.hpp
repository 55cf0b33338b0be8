// queen/plugin/mesh.hpp - the C++ interface of a mesh, which carries hints between brokers that
// share a database. entry.hpp exports it as a C table, and the broker wraps a loaded table in the
// same interface. See abi.h for the thread and memory rules.
#pragma once
#include <queen/plugin/common.hpp>
#include <queen/plugin/types.hpp>

#include <cstdint>
#include <span>
#include <string_view>

namespace queen::plugin {

enum class HintKind { stored = 1, moved, configured, deleted, switched };

/// Notifies other brokers of a change. A hint is advisory: the receiver reads the actual state from
/// the database. Fields that do not apply are empty.
struct Hint {
    HintKind kind = HintKind::stored;
    bool enabled = false;    ///< for switched: the new value
    std::string_view tenant; ///< UUID string; empty means all tenants
    std::string_view queue;
    std::string_view partition; ///< for stored and moved; empty means all
    std::string_view group;     ///< for moved
    /// For switched: "maintenance" (pushes), "pop_maintenance", "timers_schedule" or "timers_fire".
    /// A mesh must also carry values that it does not know.
    /// For stored: the messages' highest priority in decimal, or empty for 0. A mesh may drop it.
    std::string_view subject;
};

/// The status of a peer.
struct Peer {
    std::string_view address;                ///< configured or remote address
    std::string_view server_id;              ///< empty until the handshake
    bool connected = false;                  ///< hints can be sent to it
    bool alive = false;                      ///< it sent data within the dead threshold
    Nanoseconds silent = Nanoseconds::max(); ///< time since it last sent data; max(): never
    std::uint64_t sent = 0, received = 0, dropped = 0; ///< frames
    std::uint64_t queued = 0;                          ///< frames waiting to be sent
};

class Peers {
public:
    virtual ~Peers() = default;
    virtual void add(const Peer& peer) = 0;
};

/// Broker services for mesh plugins. @thread any, including mesh threads
class MeshHost {
public:
    virtual ~MeshHost() = default;
    /// Delivers hints received from a peer. Copies them and returns immediately. Call it only
    /// between the call to start() and the return of stop().
    virtual void heard(std::span<const Hint> hints) = 0;
    /// Reports that hints may have been lost, because an inbound connection was established or
    /// received hints were dropped. Returns immediately. The broker then queries the database, so
    /// call it once per event rather than once per hint. It may be called during the same period as
    /// heard().
    virtual void missed() = 0;
};

/// Delivery is best effort, because a lost hint only delays a broker until its next database poll.
/// A mesh never blocks, resends a hint or republishes a hint from a peer.
class MeshLink {
public:
    virtual ~MeshLink() = default;
    /// Called once, when the broker is ready to receive hints. If the port is in use, log and count
    /// the problem instead of throwing. @thread main
    /// @errors an exception aborts startup, and stop() is not called
    virtual void start() = 0;
    /// Stops the mesh's threads. Called once, possibly during other calls. @thread main
    virtual void stop() = 0;
    /// Returns whether any peer would receive hints. Called for every push, so it must not take a
    /// lock. @thread worker
    virtual bool listened() const noexcept = 0;
    /// Queues hints for every peer, or drops and counts them. Must not block. @thread worker
    virtual void publish(std::span<const Hint> hints) = 0;
    virtual void stats(Stats&) {} ///< @thread any
    virtual void peers(Peers&) {} ///< @thread any
};

} // namespace queen::plugin
