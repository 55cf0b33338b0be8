#pragma once
#include "base/clock.hpp"
#include "model/hash.hpp"
#include "model/offset_range.hpp"

#include <queen/plugin/types.hpp>

#include <chrono>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace queen::broker {

/// Remembers the messages of each leased batch, so that an ack can give the database their offsets.
///
/// The registry only saves work. The database validates the lease and the offsets, and an ack that
/// it rejects is sent again by hash. A stale or missing entry therefore never changes a result.
///
/// A cursor has one entry, and one that acknowledges individually has one for each lease. An entry
/// is removed when its lease ends or has long expired, when an ack is about to end it, or to make
/// room, in which case the entry that expires first goes.
///
/// Locks: `mutex_` is a leaf.
/// @thread any
class AckRegistry {
public:
    struct Options {
        std::size_t bytes = std::size_t{64} << 20; ///< the limit for all entries
    };
    /// The counters are named after their metrics.
    struct Stats {
        std::size_t entries = 0;
        std::size_t bytes = 0;
        std::uint64_t hits = 0;
        std::uint64_t misses = 0;
        std::uint64_t refused = 0;   ///< hits that the database rejected
        std::uint64_t evictions = 0; ///< entries removed to make room
    };
    struct Key {
        std::string_view tenant;
        Uuid partition_id;
        std::string_view group;
    };
    using Span = OffsetRange;

    /// How a batch was delivered.
    struct Origin {
        bool individual; ///< each message is acknowledged by itself
        /// Identifies a queue without ordering, whose consumers all lock the same cursors.
        std::optional<std::size_t> shared_queue;
        std::string queue, partition;
    };
    struct Found {
        std::vector<Span> ranges; ///< ascending; only one for a cumulative batch
        Origin origin;
        bool late; ///< the lease has run for as long as it was granted
        Nanoseconds leased_for{0};
    };

    AckRegistry(const Clock& clock, Options options) : clock_(clock), options_(options) {}

    /// Records a batch that is about to be delivered.
    /// @param offsets those of the batch, in any order
    /// @param hashes one for each offset, in that order; the batch is ignored unless they are
    /// distinct
    /// @param lease the time that is left; nullopt if unknown
    void remember(const Key& key, std::string_view worker, std::vector<Span> offsets,
                  std::vector<TxnHash> hashes, std::optional<std::chrono::milliseconds> lease,
                  Origin origin = {});
    /// Finds the messages that some acks name, if they belong to this worker's batch. Those of a
    /// cumulative batch must be consecutive.
    /// @param hashes one for each ack; zeros if it names only an offset
    /// @param offsets one for each ack, or none
    std::optional<Found> take(const Key& key, std::string_view worker,
                              const std::vector<TxnHash>& hashes,
                              const std::vector<Offset>& offsets = {});
    /// Removes the entry of a lease that has ended. @param worker empty for any lease
    void forget(const Key& key, std::string_view worker);
    /// Counts a span that the database rejected.
    void refused();
    /// The time since a remembered lease was delivered.
    std::optional<Nanoseconds> leased_for(const Key& key, std::string_view worker);

    Stats stats() const;

private:
    struct Entry {
        std::string worker;
        std::vector<Span> offsets;
        Origin origin;
        std::vector<TxnHash> hashes;        ///< in the order of `offsets`
        std::vector<std::uint32_t> by_hash; ///< the indexes of `hashes`, in their sort order
        SteadyTime delivered_at;
        std::multimap<SteadyTime, const std::string*>::iterator expiry;

        std::optional<std::size_t> index_of(const TxnHash& hash, const Offset* offset) const;
        /// Empty if an ack names no message of the batch.
        std::vector<Span> ranges_of(const std::vector<TxnHash>& named,
                                    const std::vector<Offset>& given) const;
    };
    using Entries = std::unordered_map<std::string, Entry>;

    // These require mutex_.
    Entries::iterator find(std::string key, std::string_view worker);
    void drop(Entries::iterator place);
    void sweep(SteadyTime now);

    const Clock& clock_;
    const Options options_;
    mutable std::mutex mutex_;
    Entries entries_;
    std::multimap<SteadyTime, const std::string*> by_expiry_; ///< the keys of entries_
    SteadyTime next_sweep_{};
    Stats stats_;
};

} // namespace queen::broker
