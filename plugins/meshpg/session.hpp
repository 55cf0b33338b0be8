// meshpg/session.hpp - a non-blocking libpq connection.
//
// Even an asynchronous connect can block, because libpq resolves each host name synchronously. A
// separate thread therefore connects and hands the connection over. close() does not wait for that
// thread. An abandoned thread holds no reference to the mesh, and open() does not start another
// until it has finished.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

struct pg_conn;

namespace queen::meshpg {

class Session {
public:
    enum class State { closed, connecting, busy, idle };

    /// Returns a connection, possibly a failed one, that the caller must free. May block.
    using Connect = std::function<pg_conn*(const std::string& conninfo)>;
    static pg_conn* by_libpq(const std::string& conninfo);

    /// @param wake called from the connecting thread when its attempt ends; call advance() then
    explicit Session(std::function<void()> wake, Connect connect = by_libpq);
    ~Session();
    Session(const Session&) = delete;
    Session& operator=(const Session&) = delete;

    /// Starts to connect. LISTEN is sent once the connection is open.
    /// @return false if an earlier, abandoned attempt is still running
    bool open(const std::string& conninfo, const std::string& channel);
    void close();
    State state() const noexcept { return state_; }
    int socket() const; ///< -1 when closed
    bool wants_write() const noexcept { return wants_write_; }

    /// Does the I/O that is possible without blocking.
    /// @param heard receives each notification and the sender's backend process id
    /// @return false if the connection is closed; error() gives the reason
    bool advance(const std::function<void(std::string_view payload, int sender)>& heard);
    /// Sends the payloads in one statement. Requires state idle. @return as advance()
    bool notify(const std::string& channel, const std::vector<std::string>& payloads);
    const std::string& error() const noexcept { return error_; }

private:
    struct Attempt; ///< shared with the thread that connects
    bool adopt();
    bool fail();
    bool flush();

    struct Closer {
        void operator()(pg_conn* connection) const;
    };
    const std::function<void()> wake_;
    const Connect connect_;
    std::shared_ptr<Attempt> attempt_; ///< the latest attempt
    std::thread connecting_;
    std::unique_ptr<pg_conn, Closer> connection_;
    std::string channel_;
    std::string error_;
    State state_ = State::closed;
    bool wants_write_ = false;
};

} // namespace queen::meshpg
