// http/server/connection.hpp - one client, as the front's thread sees it.
#pragma once
#include "http/server/deadlines.hpp"
#include "http/server/listener.hpp"
#include "http/server/mailbox.hpp"
#include "http/server/reader.hpp"
#include "http/server/tls_stream.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace queen::http {

/// A client connection. It is in one of these states and has at most one request in flight:
///
///   reading --whole request--> in_flight --response--> answering --all sent--> reading
///      |                           |                      |
///      +--rejected: answering      +--peer gone: closed   +--last response sent--> lingering
///
/// In `lingering`, the sending side is shut down and incoming data is discarded until the peer
/// closes or a limit is reached. Closing with unread bytes would reset the connection, and the
/// client could then lose a response that it has not read yet, such as the 413 for an oversized
/// body.
struct Connection : DeadlineEntry {
    enum class State : std::uint8_t { reading, in_flight, answering, lingering, closed };

    Connection(Descriptor descriptor, ConnectionId place, const Limits& limits,
               const HeadLimits& head_limits, BodyBudget& budget)
        : socket(std::move(descriptor)), id(place), reader(limits, head_limits, budget) {}

    Descriptor socket;
    std::unique_ptr<TlsStream> tls; ///< null for plain HTTP, and while lingering
    ConnectionId id;
    State state = State::reading;
    bool peer_closed = false; ///< its FIN came; bytes before it may still be unread
    bool refused = false;     ///< over the limit of connections: not counted as open
    bool close_after = false; ///< the answer in work is the last
    bool to_head = false;     ///< the request in work is a HEAD
    bool version_1_0 = false; ///< of the request in work
    std::uint32_t armed = 0;  ///< epoll events asked for

    RequestReader reader;

    // The request in flight.
    std::uint64_t request = 0;
    std::weak_ptr<MailedExchange> exchange; ///< weak: its holder dropping it is an event
    std::function<void()> on_gone;

    // The answer in work: head (and an interim answer before it), then body.
    std::string out_head, out_body;
    std::shared_ptr<void> out_charge; ///< see Reply::charge
    std::size_t out_sent = 0;         ///< of both together
    std::function<void()> undelivered;

    // Lingering.
    SteadyTime linger_until{};
    std::size_t linger_left = 0; ///< bytes

    /// The TLS handshake is the first part of `reading`.
    bool in_handshake() const noexcept { return tls && !tls->established(); }
    /// Whether there is input that epoll does not report.
    bool has_buffered_input() const noexcept { return tls && tls->has_buffered_input(); }
    bool has_output() const noexcept { return out_sent < out_head.size() + out_body.size(); }
};

} // namespace queen::http
