#pragma once
#include <cstdint>

namespace queen::test {

/// Returns a loopback TCP port for a server that must know its port before it starts.
///
/// The port stays bound, but not listening, until this process exits. The kernel therefore gives it
/// to no other socket, even while the server restarts. The server must set SO_REUSEADDR.
/// @thread any
/// @errors throws std::system_error
std::uint16_t free_port();

} // namespace queen::test
