// The mesh's options. plugin.cpp fills them in from the option table.
#pragma once
#include <queen/plugin/types.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace queen::mesh {

struct Address {
    std::string host; ///< a host name or numeric address; IPv6 without brackets
    std::uint16_t port = 0;
    std::string text() const; ///< host:port, IPv6 in brackets
    friend bool operator==(const Address&, const Address&) = default;
};

inline constexpr std::uint16_t kDefaultPort = 6633;

struct Options {
    bool enabled = true;
    Address listen{"127.0.0.1", kDefaultPort}; ///< a numeric address; port 0 picks a free port
    std::vector<Address> peers;
    std::string secret; ///< empty: no authentication
    std::string server_id;
    std::string instance; ///< unique per process; if empty, none is sent, as in the old protocol
    bool require_secret = true; ///< unless the address is a loopback address
    bool require_challenge = true;
    Nanoseconds heartbeat = std::chrono::seconds(1);
    Nanoseconds dead_threshold = std::chrono::seconds(5);
    std::size_t connections = 256;                        ///< limit on incoming connections
    std::size_t hints_per_second = 200'000;               ///< per peer; reading pauses above it
    std::size_t bytes_per_second = std::size_t{64} << 20; ///< per peer, likewise

    // Operators cannot change the following values. Tests use smaller ones.
    std::size_t send_queue = 1024; ///< limit on queued frames per peer
    std::size_t send_queue_bytes = std::size_t{32} << 20;
    std::size_t dirty = 200'000;                        ///< limit on coalesced hints
    std::size_t dirty_frame = 50'000;                   ///< coalesced hints per frame
    std::size_t receive_bytes = std::size_t{256} << 20; ///< limit on all receive buffers together
    Nanoseconds flush = std::chrono::milliseconds(20);
    Nanoseconds first_retry = std::chrono::milliseconds(250); ///< doubles up to last_retry
    Nanoseconds last_retry = std::chrono::seconds(5);
    Nanoseconds ourselves_again =
        std::chrono::seconds(60); ///< recheck interval for an address that is our own
};

/// Parses a comma-separated list of `host[:port]`. An http:// or https:// prefix and blank entries
/// are ignored. An IPv6 address needs brackets if a port follows.
/// @errors ConfigError for `peers`, which quotes the invalid entry
std::vector<Address> parse_peers(std::string_view list, std::uint16_t default_port);

/// Returns the value of an option's legacy alias if the option itself is not set.
/// @errors ConfigError when both are set and differ
std::string older_peers(std::string_view peers, std::string_view older);
std::size_t older_port(std::size_t port, std::size_t older);

/// Accepts a numeric address, `localhost`, or `*` for all interfaces.
/// @errors ConfigError for `listen`
std::string parse_listen(std::string_view text);

/// @errors ConfigError for values that contradict each other
void check(const Options& options);

/// Whether the address is reachable only from this machine.
bool is_loopback(std::string_view numeric) noexcept;

} // namespace queen::mesh
