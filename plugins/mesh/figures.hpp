// mesh/figures.hpp - the mesh's metrics.
#pragma once
#include "shared/counter.hpp"

#include <atomic>
#include <cstdint>

namespace queen::mesh {

using shared::Counter;

struct Figures {
    Counter frames_sent, frames_received, bytes_sent, bytes_received;
    Counter hints_sent, hints_received;
    Counter dropped_full;   ///< frames: a peer's queue was full
    Counter dropped_stale;  ///< frames: their connection was lost
    Counter dropped_dirty;  ///< hints: the coalescing set was full
    Counter items_skipped;  ///< received items with invalid names
    Counter frames_unknown; ///< received frames of an unknown type, which are skipped
    Counter frames_early;   ///< frames received before authentication, which are ignored
    Counter frames_bad;     ///< empty, oversized or malformed frames; each closes its connection
    Counter failed_hello;   ///< handshakes that did not begin with an acceptable hello
    Counter failed_mac;     ///< handshakes with a different secret, or replayed ones
    Counter failed_late;    ///< handshakes that took too long
    Counter refused;        ///< connections that arrived at the connection limit
    Counter silent;         ///< connections that received nothing for dead_threshold
    Counter stalled;        ///< connections that could not send for dead_threshold
    Counter crowded;        ///< connections closed at the limit on receive buffers
    Counter throttled;      ///< times that reading from a peer paused at its rate limit
    Counter listen_failed;
    Counter dials, dials_failed, reconnects;
    Counter faults; ///< exceptions in the mesh thread; each closes all connections
    std::atomic<std::uint64_t> listening{0}, accepted{0};

    std::uint64_t handshake_failures() const noexcept {
        return failed_hello.value() + failed_mac.value() + failed_late.value();
    }
};

} // namespace queen::mesh
