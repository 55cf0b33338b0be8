// mesh/roster.hpp - the other brokers, and when we last received a frame from each.
#pragma once
#include "options.hpp"
#include "outbox.hpp"
#include "shared/servers.hpp"

#include <queen/plugin/mesh.hpp>

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace queen::mesh {

/// Outgoing connections are known by their configured address. Their server id is learned from the
/// challenge, which brokers of the old protocol never send. Incoming connections are known by
/// server id. The report merges the two into one row when the ids match.
/// Locks: mutex_ is taken before the outbox's.
class Roster {
public:
    Roster(const Options& options, const Outbox& outbox);

    // Unless tagged otherwise, the functions below are for the mesh thread only.
    void set_connected(std::size_t peer, bool connected);
    void learnt(std::size_t peer, std::string_view server_id);
    /// The index of the configured peer whose last challenge had this id.
    std::optional<std::size_t> find(std::string_view server_id) const;
    void sent(std::size_t peer, std::uint64_t frames);
    void heard(std::string_view server_id, std::string_view from, std::uint64_t frames,
               SteadyTime now);
    struct Change {
        std::string server_id;
        bool alive = false;
    };
    /// The brokers that have become alive, or been silent for `dead_threshold`, since the last
    /// call.
    std::vector<Change> monitor(SteadyTime now);

    struct Counts {
        std::size_t connected = 0, alive = 0, dead = 0;
    };
    Counts counts(SteadyTime now) const;                   ///< @thread any
    void report(plugin::Peers& out, SteadyTime now) const; ///< @thread any

private:
    struct Dialled {
        bool connected = false;
        std::string server_id;
        std::uint64_t sent = 0;
    };
    struct Server {
        std::string from;
        SteadyTime last;
        std::uint64_t received = 0;
        bool alive = false; ///< as last reported by monitor()
    };
    bool is_alive(const Server& server, SteadyTime now) const noexcept;

    const Options& options_;
    const Outbox& outbox_;
    mutable std::mutex mutex_;
    std::vector<Dialled> dialled_;
    shared::Servers<Server> servers_;
};

} // namespace queen::mesh
