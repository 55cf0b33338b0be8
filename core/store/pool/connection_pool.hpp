#pragma once
#include "base/clock.hpp"
#include "store/pool/job_queue.hpp"
#include "store/pool/session.hpp"

#include <algorithm>
#include <functional>
#include <memory>
#include <ranges>
#include <utility>
#include <vector>

namespace queen::store {

/// A fixed set of database connections, each idle or in use. They connect when they are first used.
///
/// Locks: every function requires the executor's mutex. So do the flags of a Connection, but not
/// its session, which belongs to the thread that checked it out.
class ConnectionPool {
public:
    struct Connection {
        std::unique_ptr<Session> session;
        bool in_use = false;
        bool open = false; ///< as of the last check-in
        bool live = false; ///< open, or about to connect
        bool ever_open = false;
        bool retired = false; ///< closes at its check-in
        SteadyTime used_at{};
        std::array<std::uint64_t, kLanes> uses{}; ///< since it was opened
    };

    ConnectionPool(std::size_t size, const std::function<std::unique_ptr<Session>()>& make)
        : all_(size) {
        for (Connection& connection : all_) {
            connection.session = make();
            idle_.push_back(&connection);
        }
    }

    std::size_t size() const { return all_.size(); }
    std::size_t idle() const { return idle_.size(); }
    std::size_t in_use() const { return size() - idle(); }
    std::size_t open() const {
        return count([](const Connection& each) { return each.open; });
    }
    std::size_t idle_and_open() const {
        return count([](const Connection& each) { return each.open && !each.in_use; });
    }
    std::size_t broken() const {
        return count([](const Connection& each) { return each.ever_open && !each.open; });
    }
    bool any_live() const {
        return count([](const Connection& each) { return each.live; }) > 0;
    }

    /// Takes the open connection that the lane has used most, or a closed one if none is idle.
    /// Each connection plans a function again, which costs as much as a hundred calls of it.
    Connection& check_out(Lane lane) {
        const auto uses = [lane](const Connection* each) {
            return each->open ? each->uses[index_of(lane)] : 0;
        };
        const auto best = std::ranges::max_element(idle_ | std::views::reverse, {}, uses);
        Connection& connection = check_out(std::prev(best.base()));
        ++connection.uses[index_of(lane)];
        return connection;
    }
    /// Requires that a closed connection is idle.
    Connection& check_out_closed() { return check_out(idle_.begin()); }

    void check_in(Connection& connection) {
        if (std::exchange(connection.retired, false)) {
            close(connection);
        }
        connection.in_use = false;
        connection.live = connection.open = connection.session->open();
        idle_.insert(connection.open ? idle_.end() : idle_.begin(), &connection);
    }

    /// Closes the connection that has been idle for longest, if that was since before `time`.
    void close_one_unused_since(SteadyTime time) {
        const auto oldest = std::ranges::find(idle_, true, &Connection::open);
        if (oldest != idle_.end() && (*oldest)->used_at < time) {
            close(**oldest);
        }
    }

    /// Closes the idle connections now, and the others when they are checked in.
    void retire_all() {
        for (Connection& connection : all_) {
            connection.retired = connection.in_use;
            if (!connection.in_use) {
                close(connection);
            }
        }
    }

    /// Cuts off the statements that are running.
    void interrupt() {
        for (const Connection& connection : all_) {
            if (connection.in_use) {
                connection.session->interrupt();
            }
        }
    }

private:
    /// The connection then counts as unused, not as broken.
    static void close(Connection& connection) {
        connection.session->quarantine();
        connection.open = connection.live = connection.ever_open = false;
    }
    Connection& check_out(std::vector<Connection*>::iterator position) {
        Connection& connection = **position;
        idle_.erase(position);
        connection.in_use = connection.live = true;
        if (!connection.open) {
            connection.uses = {};
        }
        return connection;
    }
    std::size_t count(bool (*matches)(const Connection&)) const {
        return static_cast<std::size_t>(std::ranges::count_if(all_, matches));
    }

    std::vector<Connection> all_;
    std::vector<Connection*> idle_; ///< the closed ones first
};

} // namespace queen::store
