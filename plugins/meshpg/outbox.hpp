// meshpg/outbox.hpp - the hints for the next notification, encoded as JSON and deduplicated.
#pragma once
#include <queen/plugin/mesh.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

namespace queen::meshpg {

/// Invariant: it holds at most `most` hints, and none while no peer is listening.
/// Locks: mutex_ is a leaf, held to append or to swap.
class Outbox {
public:
    /// @param wake called, with no lock held, by the thread that adds the first hint of a batch
    Outbox(std::size_t most, std::function<void()> wake);

    /// @thread any. One relaxed load.
    bool listened() const noexcept { return listened_.load(std::memory_order_relaxed); }
    /// @thread any. @return the number of hints dropped because the outbox is full
    std::size_t publish(std::span<const plugin::Hint> hints);
    std::size_t size() const noexcept { return size_.load(std::memory_order_relaxed); }

    // The functions below are for the mesh thread only.
    /// With `false`, discards the pending hints. @return how many were discarded
    std::size_t set_listened(bool listened);
    /// Fills `payloads` up to `most` entries of at most `bytes` each. A payload consists of `head`,
    /// the items and the closing brackets. A hint that is too large for any payload is dropped.
    /// @return the number of hints in the payloads
    std::size_t take(std::string_view head, std::size_t bytes, std::size_t most,
                     std::vector<std::string>& payloads);

private:
    struct Batch {
        std::deque<std::string> items;              ///< in order of arrival
        std::unordered_set<std::string_view> known; ///< points into items
    };

    const std::size_t most_;
    const std::function<void()> wake_;
    std::atomic<bool> listened_{false};
    std::atomic<std::size_t> size_{0}; ///< total size of waiting_ and taken_
    std::mutex mutex_;
    Batch waiting_;
    std::deque<std::string> taken_; ///< used only by the mesh thread
};

} // namespace queen::meshpg
