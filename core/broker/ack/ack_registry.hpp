#pragma once
#include "base/clock.hpp"
#include "model/hash.hpp"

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
/// A cursor has one entry, and a cursor without ordering has one for each lease. An entry is
/// removed when its lease ends or has long expired, when an ack is about to end it, or to make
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
    /// The offsets of the first and the last of some consecutive messages.
    struct Span {
        Offset first{-1};
        Offset last{-1};
        friend bool operator==(const Span&, const Span&) = default;
    };

    struct Found : Span {
        bool shared = false; ///< the cursor has no ordering
    };

    AckRegistry(const Clock& clock, Options options) : clock_(clock), options_(options) {}

    /// Records a batch that is about to be delivered.
    /// @param hashes one for each offset, in order; the batch is ignored unless they are distinct
    /// @param lease the time that is left; nullopt if unknown
    void remember(const Key& key, std::string_view worker, Span span, std::vector<TxnHash> hashes,
                  std::optional<std::chrono::milliseconds> lease, bool shared = false);
    /// Finds the messages that some acks name, if they are consecutive messages of this worker's
    /// batch.
    /// @param hashes one for each ack; zeros if it names only an offset
    /// @param offsets one for each ack, or none
    std::optional<Found> take(const Key& key, std::string_view worker,
                              const std::vector<TxnHash>& hashes,
                              const std::vector<Offset>& offsets = {});
    /// Removes the entry of a lease that has ended. @param worker empty for any lease
    void forget(const Key& key, std::string_view worker);
    /// Counts a span that the database rejected.
    void refused();

    Stats stats() const;

private:
    struct Entry {
        std::string worker;
        Span span;
        bool shared = false;
        std::vector<TxnHash> hashes;        ///< by offset
        std::vector<std::uint32_t> by_hash; ///< the indexes of `hashes`, in their sort order
        std::multimap<SteadyTime, const std::string*>::iterator expiry;

        std::optional<std::size_t> index_of(const TxnHash& hash, const Offset* offset) const;
        std::optional<Span> span_of(const std::vector<TxnHash>& named,
                                    const std::vector<Offset>& offsets) const;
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
