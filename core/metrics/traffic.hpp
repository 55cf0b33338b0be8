#pragma once
#include "metrics/queue_table.hpp"

namespace queen::metrics {

/// Counts that only the time series use. A pop or ack that spans queues counts for the first one.
struct RequestCounts {
    std::uint64_t pops = 0;
    std::uint64_t acks = 0;
    std::uint64_t transactions = 0;
    std::uint64_t dead_letters = 0;
};

/// The traffic of each queue since the last take(). Unlike QueueTable it separates tenants, and it
/// needs no limit on names because it is emptied every few seconds.
/// Locks: each shard's mutex is a leaf.
/// @thread any
class TrafficTable {
public:
    struct Counts {
        QueueFigures messages;
        RequestCounts requests;
    };
    using ByQueue = std::unordered_map<std::string, Counts>; ///< keyed by queue_key()

    /// add() does nothing until this is called.
    void enable() noexcept { enabled_.store(true, std::memory_order_relaxed); }
    void add(std::string_view tenant, std::string_view queue, const QueueFigures& messages,
             const RequestCounts& requests);
    ByQueue take();

private:
    struct Shard {
        std::mutex mutex;
        ByQueue queues;
    };
    static constexpr std::size_t kShards = 8;

    std::atomic<bool> enabled_{false};
    std::array<Shard, kShards> shards_;
};

} // namespace queen::metrics
