// mesh/network.hpp - the event loop for all connections of the mesh. It starts no thread itself:
// Mesh calls turn() from its thread, and tests call it directly.
#pragma once
#include "context.hpp"
#include "incoming.hpp"
#include "outgoing.hpp"
#include "resolver.hpp"
#include "shared/wakeup.hpp"

#include <queen/plugin/mesh.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <unordered_map>
#include <utility>
#include <vector>

namespace queen::mesh {

/// Each turn() handles timeouts, waits for events, serves the ready sockets, flushes coalesced
/// hints and writes pending frames.
/// Locks: mail_mutex_ is a leaf. It guards the results that the resolver delivers.
/// @thread the owner's thread, unless a function says otherwise
class Network {
public:
    /// @errors throws if the epoll set cannot be created
    Network(const Options& options, const Clock& clock, plugin::MeshHost& host, const Log& log,
            Resolver& resolver, std::uint64_t seed);
    ~Network();
    Network(const Network&) = delete;
    Network& operator=(const Network&) = delete;

    /// Starts listening and connecting. If the address cannot be bound, it only logs a warning.
    void open();
    /// @param most the longest time to wait for events; a timeout that is due sooner shortens it
    void turn(Nanoseconds most);
    /// Stops receiving and writes the pending frames to connected peers. Call it just before
    /// close(). It waits only while a socket buffer is full, and for at most `most` in total.
    void drain(Nanoseconds most);
    void close_all();                        ///< after an error; connections reopen automatically
    void close();                            ///< permanently stops sending and receiving
    void wake() noexcept { wakeup_.wake(); } ///< interrupts the wait in turn(). @thread any

    std::uint16_t port() const noexcept { return port_; }        ///< 0: not listening
    Outbox& outbox() noexcept { return outbox_; }                ///< @thread see Outbox
    const Roster& roster() const noexcept { return roster_; }    ///< @thread any
    const Figures& figures() const noexcept { return figures_; } ///< @thread any
    Figures& figures() noexcept { return figures_; }             ///< @thread any

private:
    void listen();
    void tick(SteadyTime now);
    Nanoseconds until_due(SteadyTime now, Nanoseconds most) const;
    void serve(const epoll_event& event, SteadyTime now);
    void dial_back(const Incoming& connection, SteadyTime now);
    void accept_all(SteadyTime now);
    bool make_room(SteadyTime now);
    void take_mail(SteadyTime now);
    void flush(SteadyTime now);
    void drop(Poller::Key key);
    void drop_largest(SteadyTime now);

    const Options& options_;
    const Clock& clock_;
    const Log& log_;
    Resolver& resolver_;
    Figures figures_;
    shared::Wakeup wakeup_;
    Outbox outbox_;
    Roster roster_;
    Poller poller_;
    Complaints complaints_;
    Namesakes namesakes_;
    Budgets budgets_;
    Context context_;
    Poller::Key wakeup_key_ = 0, listener_key_ = 0;
    Descriptor listener_;
    std::uint16_t port_ = 0;
    bool listener_paused_ = false;
    SteadyTime listen_again_;
    SteadyTime flush_at_ = SteadyTime::max();
    SteadyTime monitor_at_ = SteadyTime::min();
    bool busy_ = false; ///< a connection yielded with work left, so the next turn does not wait
    std::vector<std::unique_ptr<Outgoing>> outgoing_;
    std::unordered_map<Poller::Key, std::unique_ptr<Incoming>> incoming_;
    std::size_t memory_ = 0; ///< total size of the receive buffers in incoming_

    std::mutex mail_mutex_;
    std::vector<std::pair<std::uint64_t, Resolved>> mail_;
};

} // namespace queen::mesh
