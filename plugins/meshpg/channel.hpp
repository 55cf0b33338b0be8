// meshpg/channel.hpp - the event loop of the LISTEN/NOTIFY mesh. MeshPg calls turn() from its
// thread, and tests call it directly.
//
//   closed -> connecting -> listening (one connection both sends and receives)
//
// A failure closes the connection, and the next attempt follows with exponential backoff.
//
// Brokers discover each other from their notifications. A broker that has received none within
// `dead_threshold` sends only heartbeats. When it sees a new broker, it sends a heartbeat
// immediately, so both know each other after one exchange.
#pragma once
#include "options.hpp"
#include "outbox.hpp"
#include "session.hpp"
#include "shared/counter.hpp"
#include "shared/hint_list.hpp"
#include "shared/namesakes.hpp"
#include "shared/servers.hpp"
#include "shared/wakeup.hpp"

#include <queen/plugin/mesh.hpp>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

namespace queen::meshpg {

using Log = std::function<void(plugin::LogLevel, std::string_view)>;

using shared::Counter;

struct Figures {
    Counter notifications_sent, notifications_received;
    Counter hints_sent, hints_received;
    Counter dropped_full;  ///< hints dropped because the outbox was full
    Counter dropped_stale; ///< hints dropped because the connection or the last peer was lost
    Counter dropped_flood; ///< hints received beyond hints_per_second
    Counter bad;           ///< notifications that are not a JSON object or have no server id
    Counter items_skipped; ///< received items with an unknown kind or an invalid name
    Counter connects, connects_failed, reconnects;
    Counter faults; ///< exceptions in the mesh thread
    std::atomic<bool> connected{false};
};

/// Locks: servers_mutex_ is a leaf.
/// @thread the owner's thread, unless a function says otherwise
class Channel {
public:
    /// @param instance an id unique to this process, by which it recognizes its own notifications
    Channel(const Options& options, const Clock& clock, plugin::MeshHost& host, const Log& log,
            std::string instance, Session::Connect connect = Session::by_libpq);
    Channel(const Channel&) = delete;
    Channel& operator=(const Channel&) = delete;

    void turn(Nanoseconds most);
    /// Sends the pending hints and waits up to `most` for the database to confirm them. Call it
    /// just before close().
    void drain(Nanoseconds most);
    void close();
    void fault(const std::string& why);      ///< call after turn() has thrown
    void wake() noexcept { wakeup_.wake(); } ///< interrupts the wait in turn(). @thread any

    bool listened() const noexcept { return outbox_.listened(); } ///< @thread any
    /// Whether the connection is open and no statement is running on it.
    bool idle() const { return session_.state() == Session::State::idle; }
    void publish(std::span<const plugin::Hint> hints);           ///< @thread any
    void stats(plugin::Stats& out) const;                        ///< @thread any
    void peers(plugin::Peers& out) const;                        ///< @thread any
    const Figures& figures() const noexcept { return figures_; } ///< @thread any
    std::size_t alive() const;                                   ///< live peers. @thread any

private:
    struct Server {
        SteadyTime last;
        std::uint64_t received = 0;
        bool new_here = false; ///< only one notification since it appeared or returned
        std::string instance, former;
    };

    void connect(SteadyTime now);
    void lose(const std::string& why, SteadyTime now);
    void serve(SteadyTime now);
    void hear(std::string_view payload, int sender, SteadyTime now);
    /// Records a notification from another broker. @return whether we may have missed its hints
    bool meet(std::string_view server_id, std::string_view instance, int sender, SteadyTime now);
    void tell_of_namesake(const std::string& who, std::string_view instance, int sender);
    bool allowed(int sender, std::size_t hints, SteadyTime now);
    void send(SteadyTime now);
    void look_after(SteadyTime now);
    SteadyTime due() const;
    bool wait(Nanoseconds most); ///< @return whether the session's socket is ready

    const Options& options_;
    const Clock& clock_;
    plugin::MeshHost& host_;
    const Log& log_;
    const std::string head_; ///< the start of every payload, up to the first item
    const std::string instance_;
    Figures figures_;
    shared::Wakeup wakeup_;
    Outbox outbox_;
    Session session_;

    bool was_connected_ = false;
    bool listening_ = false;
    bool lost_ = false;           ///< hints were dropped since the last `missed` item
    std::uint64_t told_full_ = 0; ///< the value of dropped_full at the last check
    Nanoseconds retry_;
    SteadyTime retry_at_ = SteadyTime::min();
    SteadyTime patience_until_ = SteadyTime::max(); ///< deadline of a running connect or statement
    SteadyTime connected_at_;
    SteadyTime heartbeat_at_ = SteadyTime::max();
    SteadyTime flush_at_ = SteadyTime::min(); ///< earliest time of the next flush
    std::string told_error_;
    struct Allowance {
        double left; ///< hints that the sender may still send
        SteadyTime filled;
    };
    std::map<int, Allowance> allowances_; ///< by the sender's backend process id

    shared::Namesakes namesakes_;
    hint_json::Reading reading_;
    hint_json::HintList hints_;

    mutable std::mutex servers_mutex_;
    shared::Servers<Server> servers_;
};

} // namespace queen::meshpg
