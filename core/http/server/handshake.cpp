// The part of the loop that takes a connection through its TLS handshake.
#include "http/server/loop.hpp"

#include <Poco/Logger.h>
#include <Poco/Net/SocketAddress.h>
#include <sys/epoll.h>
#include <sys/socket.h>

namespace queen::http {
namespace {

constexpr std::chrono::seconds kLogInterval{10};

std::string peer_of(int socket) {
    sockaddr_storage storage{};
    auto* const address = reinterpret_cast<sockaddr*>(&storage);
    socklen_t size = sizeof storage;
    return ::getpeername(socket, address, &size) == 0
               ? Poco::Net::SocketAddress(address, size).toString()
               : "unknown";
}

} // namespace

void Loop::use_tls(std::shared_ptr<ssl_ctx_st> context) {
    const std::lock_guard lock(tls_mutex_);
    tls_context_.swap(context);
}

std::shared_ptr<ssl_ctx_st> Loop::tls_context() const {
    const std::lock_guard lock(tls_mutex_);
    return tls_context_;
}

void Loop::continue_handshake(Connection& connection) {
    const auto progress = connection.tls->handshake();
    if (!progress) {
        counters_.bad_requests.fetch_add(1, std::memory_order_relaxed);
        if (now_ >= next_handshake_line_) {
            next_handshake_line_ = now_ + kLogInterval;
            Poco::Logger::get("http").warning("TLS handshake failed: " + progress.error().message +
                                              " peer=" + peer_of(connection.socket.get()));
        }
        linger(connection); // so that the client can read the alert
        return;
    }
    switch (*progress) {
    case TlsStream::Handshake::done:
        arm(connection, listening_events(connection));
        begin_serving(connection);
        return;
    case TlsStream::Handshake::wants_read:
        arm(connection, EPOLLIN);
        return;
    case TlsStream::Handshake::wants_write:
        arm(connection, EPOLLOUT);
        return;
    case TlsStream::Handshake::not_tls:
        counters_.bad_requests.fetch_add(1, std::memory_order_relaxed);
        connection.tls.reset();
        refuse(connection, {400, "this port requires TLS; use an https:// URL"});
        return;
    case TlsStream::Handshake::disconnected:
        close(connection);
        return;
    }
}

} // namespace queen::http
