// mesh/outgoing.hpp - the connection that we open to one peer, on which we send our hints.
//
//   idle -> resolving -> connecting -> greeting -> ready
//                                              `-> ourselves (the address leads to this process)
//
// A failure returns to idle, and the next attempt follows with exponential backoff. In state
// ourselves, the address is checked again after `ourselves_again`.
//
// In state greeting, the hello has been sent. With a secret, no hints are sent until the peer's
// challenge arrives. If require_challenge is off, a peer that is silent for one heartbeat interval
// is assumed to use the old protocol. Without a secret, the connection is ready immediately.
#pragma once
#include "context.hpp"
#include "resolver.hpp"
#include "wire.hpp"

#include <cstddef>
#include <cstdint>
#include <random>
#include <string>
#include <vector>

namespace queen::mesh {

/// @thread mesh thread
class Outgoing {
public:
    Outgoing(Context& context, Resolver& resolver, std::size_t index, std::uint64_t seed);

    SteadyTime due() const noexcept; ///< when tick() has something to do
    void tick(SteadyTime now);
    bool owns(Poller::Key key) const noexcept { return socket_ && key == key_; }
    void event(std::uint32_t events, SteadyTime now);
    /// Ignores a result whose ticket belongs to an earlier attempt or to another peer.
    void resolved(std::uint64_t ticket, Resolved found, SteadyTime now);
    /// Writes queued frames. @return true if it yielded to other connections and may have more
    bool pump(SteadyTime now);
    bool unsent() const noexcept { return state_ == State::ready && !writing_.empty(); }
    void lose(const std::string& why, SteadyTime now);
    /// Ends the backoff because the peer seems to be reachable. It acts at most once per
    /// `last_retry`, so a client that keeps reconnecting can at most double our dial rate.
    void hurry(SteadyTime now);
    /// Whether `host`, a numeric address, was among the peer's addresses at the last dial.
    bool is_at(std::string_view host) const;
    void close(); ///< closes the socket without logging or scheduling a retry

private:
    enum class State { idle, resolving, connecting, greeting, ready, ourselves };

    void dial(SteadyTime now);
    void connect_next(SteadyTime now);
    void greet(SteadyTime now);
    void read(SteadyTime now);
    bool challenged(std::string_view json, SteadyTime now); ///< @return false if it disconnected
    void leave_alone(SteadyTime now);
    void become_ready(SteadyTime now);
    bool write(SteadyTime now); ///< @return whether all of writing_ was sent
    void say(std::string frame);
    void wait_longer(SteadyTime now);

    Context& context_;
    Resolver& resolver_;
    const std::size_t index_;
    const Address address_;
    std::mt19937_64 random_;

    State state_ = State::idle;
    SteadyTime due_ = SteadyTime::min(); ///< the state's deadline; when ready, the next heartbeat
    Nanoseconds retry_;
    SteadyTime hurry_again_ = SteadyTime::min();
    std::uint64_t ticket_ = 0;
    std::vector<Endpoint> endpoints_;
    std::size_t next_endpoint_ = 0;
    std::string last_error_;
    std::string told_error_; ///< the last error logged; a repeated error is not logged again
    bool was_ready_ = false;

    Descriptor socket_;
    Poller::Key key_ = 0;
    FrameReader reader_;
    SteadyTime window_; ///< start of the period that frames_in_window_ covers
    std::size_t frames_in_window_ = 0;
    std::string nonce_;
    bool answered_ = false;         ///< only one challenge is accepted per connection
    std::vector<OutFrame> writing_; ///< frames from the outbox, handshake frames and heartbeats
    std::size_t written_ = 0;       ///< bytes of the first frame that are already sent
    bool blocked_ = false;          ///< the kernel's buffer is full
    SteadyTime progress_;           ///< time of the last successful write
    SteadyTime ready_since_;
};

} // namespace queen::mesh
