#pragma once
#include "app/embedded/child_process.hpp"

#include <atomic>
#include <list>
#include <mutex>
#include <thread>

namespace queen::bench {

/// A proxy in front of a PostgreSQL server's Unix socket that can stall, cut and redirect its
/// connections. Sockets are named by their directory, as in libpq's `host`.
/// Locks: `mutex_` is a leaf.
class Link {
public:
    /// Creates `directory` and listens in it. The link rejects connections until route_to().
    explicit Link(std::string directory);
    ~Link();

    std::string conninfo() const;
    /// Sends new connections to this server and ends a stall.
    void route_to(std::string server_directory);
    /// Withholds what the server sends. It still receives and commits statements.
    void stall() { set_stalled(true); }
    /// Closes all connections, discards withheld data and rejects new connections.
    void cut();

private:
    struct Connection {
        app::UniqueFd client, server;
        std::atomic<int> finished_threads{0};
        std::jthread upstream, downstream;

        void shut_down() const;
    };

    void accept_connections();
    void copy(Connection& connection, int from, int to);
    void set_stalled(bool stalled);

    const std::string directory_;
    const app::UniqueFd listener_;
    std::atomic<bool> stalled_{false};
    std::mutex mutex_;
    std::string server_directory_; ///< empty while the link is cut
    std::list<Connection> connections_;
    std::jthread acceptor_;
};

/// Creates a directory that only the database's operating system user can enter.
void create_database_directory(const std::string& path);

} // namespace queen::bench
