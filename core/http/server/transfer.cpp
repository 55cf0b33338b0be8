// http/server/transfer.cpp - the half of the loop that moves bytes: requests in, answers out.
#include "http/server/codec.hpp"
#include "http/server/loop.hpp"

#include <Poco/Logger.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <cerrno>
#include <exception>
#include <string>
#include <utility>

namespace queen::http {
namespace {

using State = Connection::State;

constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";

/// Whether the peer's FIN, RST or TLS close_notify has arrived, even if epoll has not reported it.
bool hung_up(Connection& connection) {
    if (connection.tls && connection.tls->at_end()) {
        return true;
    }
    pollfd poll{.fd = connection.socket.get(), .events = POLLRDHUP, .revents = 0};
    return ::poll(&poll, 1, 0) > 0 && (poll.revents & (POLLRDHUP | POLLHUP | POLLERR)) != 0;
}

ssize_t receive(Connection& connection, std::span<char> space) {
    return connection.tls
               ? connection.tls->receive(space)
               : ::recv(connection.socket.get(), space.data(), space.size(), MSG_DONTWAIT);
}

/// Sends some of the remaining output. @return as sendmsg(2)
ssize_t send_output(Connection& connection) {
    const std::size_t head_sent = std::min(connection.out_sent, connection.out_head.size());
    const auto head = std::span(connection.out_head).subspan(head_sent);
    const auto body = std::span(connection.out_body).subspan(connection.out_sent - head_sent);
    if (connection.tls) {
        return connection.tls->send({head.data(), head.size()}, {body.data(), body.size()});
    }
    iovec parts[2] = {{head.data(), head.size()}, {body.data(), body.size()}};
    msghdr message{};
    message.msg_iov = parts;
    message.msg_iovlen = 2;
    return ::sendmsg(connection.socket.get(), &message, MSG_DONTWAIT | MSG_NOSIGNAL);
}

} // namespace

std::uint32_t Loop::listening_events(const Connection& connection) const noexcept {
    const bool reads = connection.state == State::reading || connection.state == State::lingering;
    return (reads ? EPOLLIN : 0u) | (connection.peer_closed ? 0u : EPOLLRDHUP) |
           (connection.has_output() ? EPOLLOUT : 0u);
}

void Loop::arm(Connection& connection, std::uint32_t events) {
    if (connection.armed == events) {
        return;
    }
    epoll_event event{};
    event.events = connection.armed = events;
    event.data.u64 =
        static_cast<std::uint64_t>(connection.id.generation) << 32 | connection.id.slot;
    static_cast<void>(::epoll_ctl(epoll_.get(), EPOLL_CTL_MOD, connection.socket.get(), &event));
}

void Loop::on_event(Connection& connection, std::uint32_t events) {
    if ((events & (EPOLLERR | EPOLLHUP)) != 0) {
        // Reset, or closed on both sides: nobody can be told anything any more.
        close(connection);
        return;
    }
    if (connection.in_handshake()) {
        continue_handshake(connection);
        return;
    }
    const bool ended =
        (events & EPOLLRDHUP) != 0 ||
        (connection.tls && connection.state == State::in_flight && connection.tls->at_end());
    if (ended && !connection.peer_closed) {
        connection.peer_closed = true;
        if (connection.state == State::in_flight && connection.on_gone) {
            close(connection);
            return;
        }
        if (const auto exchange = connection.exchange.lock()) {
            exchange->set_peer_closed();
        }
    }
    if ((events & EPOLLOUT) != 0) {
        flush(connection);
    }
    bool unwanted = false; // bytes came that it is not their turn yet
    if ((events & EPOLLIN) != 0) {
        if (connection.state == State::reading) {
            on_readable(connection);
        } else if (connection.state == State::lingering) {
            on_drainable(connection);
        } else {
            unwanted = true;
        }
    }
    if (connection.state != State::closed) {
        arm(connection,
            listening_events(connection) | (unwanted ? 0u : connection.armed & EPOLLIN));
    }
}

void Loop::on_readable(Connection& connection) {
    std::size_t total = 0;
    while (connection.state == State::reading &&
           (total < kReadsPerTurn || connection.has_buffered_input())) {
        std::span<char> space = connection.reader.body_space();
        const bool in_place = !space.empty();
        if (!in_place) {
            space = scratch_;
        }
        if (connection.tls) { // so that a full record does not count as a short read
            space = space.first(std::min(space.size(), TlsStream::kRecordBytes));
        }
        const ssize_t got = receive(connection, space);
        if (got < 0) {
            if (errno == EINTR) {
                continue;
            }
            if (errno != EAGAIN) {
                close(connection);
            }
            return;
        }
        if (got == 0) {
            close(connection); // between requests, or in the middle of one: nothing is owed
            return;
        }
        const auto bytes = static_cast<std::size_t>(got);
        total += bytes;
        step(connection, in_place ? connection.reader.received(bytes)
                                  : connection.reader.feed({space.data(), bytes}));
        if (bytes < space.size()) {
            return; // drained, most likely; if not, epoll says so
        }
    }
}

/// Goes on after bytes were read: waits for more, hands the request over, or refuses it.
void Loop::step(Connection& connection, RequestReader::Outcome outcome) {
    switch (outcome) {
    case RequestReader::Outcome::whole:
        dispatch(connection);
        return;
    case RequestReader::Outcome::refused:
        counters_.bad_requests.fetch_add(1, std::memory_order_relaxed);
        refuse(connection, connection.reader.take_refusal());
        return;
    case RequestReader::Outcome::more:
        break;
    }
    if (connection.reader.take_continue()) {
        connection.out_head = kContinue;
        flush(connection);
        if (connection.state != State::reading) {
            return;
        }
    }
    if (connection.reader.in_body()) {
        start_wait(connection, Wait::body);
    } else if (connection.reader.idle()) {
        start_wait(connection, Wait::idle);
    } else if (connection.wait != Wait::head) {
        start_wait(connection, Wait::head); // runs from the first byte on, whatever trickles in
    }
}

void Loop::dispatch(Connection& connection) {
    Whole whole = connection.reader.take();
    deadlines_.end(connection);
    enter(connection, State::in_flight);
    connection.request = ++requests_;
    connection.close_after = !whole.keep_alive;
    connection.version_1_0 = whole.version_1_0;
    connection.to_head = whole.request.method == "HEAD";
    counters_.requests.fetch_add(1, std::memory_order_relaxed);
    auto exchange =
        std::make_shared<MailedExchange>(mailbox_, connection.id, connection.request, whole.charge);
    connection.exchange = exchange;
    if (connection.peer_closed) {
        exchange->set_peer_closed();
    }
    try {
        handler_.handle(std::move(whole.request), std::move(exchange));
    } catch (const std::exception& error) {
        // The exchange goes down with the call unless a route kept it: the client gets its 500.
        Poco::Logger::get("http").error(std::string("exception in a request handler: ") +
                                        error.what());
    }
}

void Loop::refuse(Connection& connection, const Refusal& refusal) {
    connection.reader.abandon();
    connection.to_head = false;
    connection.version_1_0 = false;
    answer(connection, refusal_reply(refusal), {});
}

void Loop::deliver(Message& message) {
    budget_.give(message.charge);
    Connection* const owner = find(message.connection);
    const bool waits =
        owner != nullptr && owner->state == State::in_flight && owner->request == message.request;
    Connection* connection = waits ? owner : nullptr;
    switch (message.kind) {
    case Message::Kind::run:
        run_guarded(message.callback);
        break;
    case Message::Kind::watch:
        if (connection != nullptr) {
            connection->on_gone = std::move(message.callback);
            if (connection->peer_closed) {
                close(*connection);
            }
        } else if (owner == nullptr) {
            run_guarded(message.callback);
        } // else another thread's answer was first: nothing left to watch
        break;
    case Message::Kind::dropped:
        if (connection != nullptr) {
            answer(*connection, plain_reply(500, "the request handler sent no response"), {});
        }
        break;
    case Message::Kind::answer:
        // A waiting client may have just disconnected. Check before sending, so that its messages
        // can be released to another consumer instead of being written to a closed socket.
        if (connection != nullptr && connection->on_gone && hung_up(*connection)) {
            close(*connection);
            connection = nullptr;
        }
        if (connection == nullptr) {
            run_guarded(message.callback);
        } else {
            answer(*connection, std::move(message.reply), std::move(message.callback));
        }
        break;
    }
}

void Loop::answer(Connection& connection, Reply reply, std::function<void()> undelivered) {
    enter(connection, State::answering);
    connection.exchange.reset();
    connection.on_gone = nullptr;
    connection.undelivered = std::move(undelivered);
    if (reply.status < 200 || reply.status > 599) {
        reply = plain_reply(500, "the request handler returned an invalid status");
    }
    counters_.response(reply.status);
    connection.close_after = connection.close_after || reply.close || stop_deadline_.has_value();
    const AnswerForm form{.to_head = connection.to_head,
                          .close = connection.close_after,
                          .say_keep_alive = connection.version_1_0};
    if (!connection.has_output()) {
        connection.out_head.clear();
        connection.out_sent = 0;
    }
    connection.out_head += build_head(reply, form);
    if (has_body(reply.status) && !connection.to_head) {
        connection.out_body = std::move(reply.body);
        connection.out_charge = std::move(reply.charge);
    }
    start_wait(connection, Wait::write);
    flush(connection);
    if (connection.state != State::closed && connection.has_output()) {
        arm(connection, listening_events(connection));
    }
}

void Loop::flush(Connection& connection) {
    while (connection.has_output()) {
        const ssize_t sent = send_output(connection);
        if (sent < 0) {
            if (errno == EINTR) {
                continue;
            }
            if (errno != EAGAIN) {
                close(connection);
            }
            return;
        }
        connection.out_sent += static_cast<std::size_t>(sent);
        if (connection.state == State::answering) {
            start_wait(connection, Wait::write); // progress
        }
    }
    release(connection.out_head);
    release(connection.out_body);
    connection.out_charge.reset();
    connection.out_sent = 0;
    if (connection.state == State::answering) {
        answered(connection);
    }
}

/// All of the answer is with the kernel.
void Loop::answered(Connection& connection) {
    connection.undelivered = nullptr;
    if (connection.close_after || stop_deadline_) {
        linger(connection);
        return;
    }
    enter(connection, State::reading);
    step(connection, connection.reader.next());
    if (connection.has_buffered_input()) {
        on_readable(connection);
    }
    if (connection.state == State::reading) {
        arm(connection, listening_events(connection));
    }
}

void Loop::linger(Connection& connection) {
    connection.tls.reset();
    ::shutdown(connection.socket.get(), SHUT_WR);
    enter(connection, State::lingering);
    connection.reader.abandon();
    ++lingering_;
    connection.linger_until = now_ + kLingerTime;
    connection.linger_left = std::max(kLingerBytes, 4 * limits_.body_bytes);
    start_wait(connection, Wait::linger);
    arm(connection, listening_events(connection));
}

void Loop::on_drainable(Connection& connection) {
    std::size_t total = 0;
    while (total < kReadsPerTurn) {
        const ssize_t got =
            ::recv(connection.socket.get(), scratch_.data(), scratch_.size(), MSG_DONTWAIT);
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got < 0 && errno == EAGAIN) {
            break;
        }
        const auto bytes = static_cast<std::size_t>(std::max<ssize_t>(got, 0));
        if (got <= 0 || bytes >= connection.linger_left || now_ >= connection.linger_until) {
            close(connection);
            return;
        }
        connection.linger_left -= bytes;
        total += bytes;
    }
    if (total != 0) {
        start_wait(connection, Wait::linger);
    }
}

} // namespace queen::http
