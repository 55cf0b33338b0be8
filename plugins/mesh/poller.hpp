// mesh/poller.hpp - an epoll set. Each registration gets a key that is never reused, so an event
// for a closed descriptor cannot reach a new connection that has the same descriptor number.
#pragma once
#include "sockets.hpp"

#include <sys/epoll.h>

#include <array>
#include <cstdint>
#include <span>

namespace queen::mesh {

class Poller {
public:
    using Key = std::uint64_t;
    static constexpr std::uint32_t kRead = EPOLLIN, kWrite = EPOLLOUT;

    Poller(); ///< @errors throws std::system_error
    Key add(const Descriptor& descriptor, std::uint32_t events); ///< @errors as the constructor
    void change(const Descriptor& descriptor, Key key, std::uint32_t events);
    /// @return the ready events, valid until the next call; empty on timeout
    std::span<const epoll_event> wait(int timeout_ms);

private:
    Descriptor set_;
    Key last_ = 0;
    std::array<epoll_event, 64> ready_{};
};

} // namespace queen::mesh
