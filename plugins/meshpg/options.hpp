// The plugin's options. plugin.cpp fills them in from the option table.
#pragma once
#include <queen/plugin/types.hpp>

#include <chrono>
#include <cstddef>
#include <functional>
#include <string>

namespace queen::meshpg {

struct Options {
    bool enabled = true;
    std::string channel = "queen_mesh";
    std::string conninfo; ///< for libpq; it may contain a password and is never logged
    /// If set, replaces `conninfo` at each connect, because the password may have been rotated.
    std::function<std::string()> latest_conninfo;
    std::string server_id;
    Nanoseconds heartbeat = std::chrono::seconds(5);
    Nanoseconds dead_threshold = std::chrono::seconds(15);
    std::size_t hints_per_second = 200'000; ///< limit per sending database connection

    // Operators cannot change the following values. Tests use smaller ones.
    Nanoseconds flush = std::chrono::milliseconds(20);
    Nanoseconds first_retry = std::chrono::milliseconds(250); ///< doubles up to last_retry
    Nanoseconds last_retry = std::chrono::seconds(5);
    Nanoseconds patience = std::chrono::seconds(10); ///< timeout of a connect or a statement
    std::size_t pending = 200'000;                   ///< limit on coalesced hints in the outbox
    std::size_t payload = 7'900;                     ///< bytes; PostgreSQL requires under 8,000
    std::size_t payloads = 64;                       ///< limit per statement
};

/// @errors ConfigError if values contradict each other, or if the channel name has characters other
/// than a-z, 0-9 and _
void check(const Options& options);

} // namespace queen::meshpg
