// mesh/sockets.hpp - wrappers for the socket calls that the mesh needs. Only resolve() can block.
#pragma once
#include "options.hpp"
#include "shared/descriptor.hpp"

#include <queen/plugin/types.hpp>

#include <sys/socket.h>

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace queen::mesh {

using shared::Descriptor;

/// An address to connect to or listen on.
struct Endpoint {
    sockaddr_storage address{};
    socklen_t size = 0;
};

/// The numeric address. An IPv4-mapped IPv6 address is returned as plain IPv4.
std::string host_of(const Endpoint& endpoint);

struct Resolved {
    std::vector<Endpoint> endpoints; ///< in the order of preference
    std::string error;               ///< set if there are no endpoints
};

/// Can block for the duration of a name lookup, unless `numeric` is set.
Resolved resolve(const Address& address, bool numeric);

/// Returns a listening socket and sets `port`, or returns an empty descriptor and sets `error`.
Descriptor listen_at(const Endpoint& endpoint, std::uint16_t& port, std::string& error);

/// Starts to connect, or returns an empty descriptor and sets `error`. The connection fails if sent
/// data stays unacknowledged for `user_timeout`, which detects a broken network path.
Descriptor connect_to(const Endpoint& endpoint, Nanoseconds user_timeout, std::string& error);
/// The result of a finished connect: 0, or an errno.
int connect_error(const Descriptor& socket) noexcept;

struct Accepted {
    Descriptor socket;
    std::string from; ///< host:port
    std::string host; ///< without the port, as host_of()
    bool exhausted =
        false; ///< out of descriptors or memory; if false, no socket means none was pending
};
Accepted accept_from(const Descriptor& listener);

enum class Flow { done, blocked, closed };
/// Calls recv() once. @param size the bytes received; 0 unless the result is `done`
Flow receive(const Descriptor& socket, std::span<char> into, std::size_t& size) noexcept;
/// Sends the pieces in one call. @param size the bytes sent; 0 unless the result is `done`
Flow send(const Descriptor& socket, std::span<const std::string_view> pieces,
          std::size_t& size) noexcept;

std::string error_text(int error);

} // namespace queen::mesh
