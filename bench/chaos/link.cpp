#include "chaos/link.hpp"

#include "load/deployment.hpp"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <system_error>

namespace queen::bench {
namespace {

constexpr const char* kSocketName = "/.s.PGSQL.5432";

app::UniqueFd unix_socket() {
    return app::UniqueFd(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
}

/// Calls bind() or connect() with the address of the socket in `directory`.
bool attach(decltype(&connect) call, const app::UniqueFd& socket, const std::string& directory) {
    const std::string path = directory + kSocketName;
    sockaddr_un address{.sun_family = AF_UNIX};
    if (path.copy(address.sun_path, sizeof address.sun_path - 1) < path.size()) {
        errno = ENAMETOOLONG;
        return false;
    }
    return call(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

} // namespace

void create_database_directory(const std::string& path) {
    const app::Account account = require(app::database_account());
    if (mkdir(path.c_str(), 0700) != 0 ||
        (account.change && chown(path.c_str(), account.uid, account.gid) != 0)) {
        throw std::system_error(errno, std::generic_category(), "cannot create " + path);
    }
}

Link::Link(std::string directory) : directory_(std::move(directory)), listener_(unix_socket()) {
    create_database_directory(directory_);
    if (!attach(bind, listener_, directory_) ||
        chmod((directory_ + kSocketName).c_str(), 0666) != 0 ||
        listen(listener_.get(), SOMAXCONN) != 0) {
        throw std::system_error(errno, std::generic_category(), "cannot listen in " + directory_);
    }
    acceptor_ = std::jthread([this] { accept_connections(); });
}

Link::~Link() {
    shutdown(listener_.get(), SHUT_RDWR);
    cut();
}

std::string Link::conninfo() const {
    return "host='" + directory_ + "' port=5432 user=queen dbname=queen";
}

void Link::route_to(std::string server_directory) {
    const std::lock_guard lock(mutex_);
    server_directory_ = std::move(server_directory);
    set_stalled(false);
}

void Link::cut() {
    const std::lock_guard lock(mutex_);
    server_directory_.clear();
    for (const Connection& connection : connections_) {
        connection.shut_down();
    }
    set_stalled(false);
    connections_.clear();
}

void Link::set_stalled(bool stalled) {
    stalled_ = stalled;
    stalled_.notify_all();
}

void Link::Connection::shut_down() const {
    shutdown(client.get(), SHUT_RDWR);
    shutdown(server.get(), SHUT_RDWR);
}

void Link::accept_connections() {
    while (app::UniqueFd client{accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC)}) {
        const std::lock_guard lock(mutex_);
        connections_.remove_if([](const Connection& c) { return c.finished_threads == 2; });
        app::UniqueFd server = unix_socket();
        if (server_directory_.empty() || !attach(connect, server, server_directory_)) {
            continue;
        }
        Connection& c = connections_.emplace_back();
        c.client = std::move(client);
        c.server = std::move(server);
        c.upstream = std::jthread([this, &c] { copy(c, c.client.get(), c.server.get()); });
        c.downstream = std::jthread([this, &c] { copy(c, c.server.get(), c.client.get()); });
    }
}

void Link::copy(Connection& connection, int from, int to) {
    std::array<char, 65'536> buffer;
    for (ssize_t size = 0; (size = read(from, buffer.data(), buffer.size())) > 0;) {
        if (to == connection.client.get()) {
            stalled_.wait(true);
        }
        if (send(to, buffer.data(), static_cast<std::size_t>(size), MSG_NOSIGNAL) != size) {
            break;
        }
    }
    connection.shut_down();
    ++connection.finished_threads;
}

} // namespace queen::bench
