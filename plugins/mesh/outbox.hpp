// mesh/outbox.hpp - passes hints from the broker's workers to the mesh thread. It holds a bounded
// queue of frames for each peer, and a set of "dirty" partitions. The set coalesces hints and is
// sent periodically, so a hint survives a burst that overflows a queue.
#pragma once
#include "figures.hpp"
#include "options.hpp"
#include "wire.hpp"

#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

namespace queen::mesh {

/// Invariant: a queue holds frames only while its peer is connected, so no queued frame is older
/// than the connection. The queues and the dirty set stay within the limits in Options.
/// Locks: mutex_ is a leaf. publish() holds it to append, never to encode, write or wait.
class Outbox {
public:
    /// @param wake called by a publishing thread after it has added hints, with no lock held, and
    /// at most once between two calls of awake()
    Outbox(const Options& options, Figures& figures, std::function<void()> wake);

    /// Whether any peer is connected. Every push calls it, so it is one relaxed load. @thread any
    bool listened() const noexcept { return connected_.load(std::memory_order_relaxed) > 0; }
    /// Takes no lock and allocates nothing if no peer is connected. @thread any
    void publish(std::span<const plugin::Hint> hints);

    // Unless tagged otherwise, the functions below are for the mesh thread only.
    void awake() noexcept { woken_.store(false); } ///< call it before reading the queues
    /// Discards the peer's queued frames, both on connecting and on disconnecting.
    void set_connected(std::size_t peer, bool connected);
    /// Appends up to `most` of the peer's queued frames to `out`. It stops after about 1 MiB,
    /// because frames that were taken no longer count against the queue's limit. If hints were
    /// dropped, a `missed` frame follows the last queued frame.
    void take(std::size_t peer, std::size_t most, std::vector<OutFrame>& out);
    bool dirty() const noexcept { return dirty_count_.load(std::memory_order_relaxed) > 0; }
    /// Queues one frame of coalesced hints for all peers. @return whether more are left
    bool flush_dirty();

    std::size_t dirty_size() const noexcept { return dirty_count_.load(); } ///< @thread any
    std::size_t queued(std::size_t peer) const;                             ///< @thread any
    std::size_t queued() const;                                             ///< @thread any
    std::uint64_t dropped(std::size_t peer) const;                          ///< @thread any

private:
    struct Queue {
        bool connected = false;
        std::deque<OutFrame> frames;
        std::size_t bytes = 0;
        std::uint64_t dropped = 0;
        bool lost = false; ///< hints were dropped since the last `missed` frame
    };
    using Keys = std::unordered_set<std::string>;

    void append(const OutFrame& frame); ///< Requires mutex_.
    /// Requires mutex_. @return the discarded frames, to be freed after unlocking
    std::deque<OutFrame> discard(Queue& queue);
    void mark_dirty(std::span<const plugin::Hint> hints);
    void signal();

    const Options& options_;
    Figures& figures_;
    const std::function<void()> wake_;
    std::atomic<std::size_t> connected_{0};
    std::atomic<bool> woken_{false};
    std::atomic<std::size_t> dirty_count_{0}; ///< total size of marked_ and taken_
    mutable std::mutex mutex_;
    std::vector<Queue> queues_;
    Keys marked_; ///< guarded by mutex_; swapped with taken_, so workers never wait for a flush
    Keys taken_;  ///< used only by the mesh thread
};

} // namespace queen::mesh
