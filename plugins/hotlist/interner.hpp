// plugins/hotlist/interner.hpp - maps the partition names of one queue to consecutive indices.
#pragma once
#include "figures.hpp"
#include "segmented.hpp"

#include <queen/plugin/types.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <span>
#include <string_view>
#include <vector>

namespace queen::hotlist {

/// Maps name to index, index to name, and partition id to index. Rings use only flat arrays by
/// index, so each name is stored once per queue, however many groups read it.
///
/// A name that only peers have reported is "hearsay" until a local event, such as a push, claim or
/// reseed, proves that its partition exists. The number of hearsay names is limited, because a peer
/// can send any number of invented names. Every other name belongs to a real partition.
///
/// Invariant: the interner is append-only. During its lifetime, an index is never reused and a
/// string never moves. At most `most_hearsay` names are unproven.
/// Locks: `mutex_` is a leaf. Lookups share it, and only changes take it exclusively.
/// @thread any
class Interner {
public:
    using Index = std::uint32_t;
    static constexpr Index kNone = UINT32_MAX;

    /// @param totals counts the names of all interners; it must outlive this one
    explicit Interner(Totals& totals, std::size_t most_hearsay = SIZE_MAX)
        : totals_(totals), most_hearsay_(most_hearsay) {}
    ~Interner();
    Interner(const Interner&) = delete;
    Interner& operator=(const Interner&) = delete;

    struct Named {
        std::string_view name;
        Uuid id; ///< all zero if unknown
    };

    /// Finds or adds each name, and remembers its id when that is known and new.
    /// `out[i]` is the index of `named(i)`, for i below `count`.
    template <class NamedAt>
    void intern(std::size_t count, NamedAt named, Index* out) {
        bool all_known = true;
        {
            const std::shared_lock lock(mutex_);
            for (std::size_t i = 0; i < count; ++i) {
                const Named one = named(i);
                out[i] = find_name(one.name, hash_of(one.name));
                all_known = all_known && out[i] != kNone &&
                            entries_[out[i]].standing == Standing::proven &&
                            (!one.id.known() || entries_[out[i]].id == one.id);
            }
        }
        if (all_known) {
            return;
        }
        const std::lock_guard lock(mutex_);
        for (std::size_t i = 0; i < count; ++i) {
            const Named one = named(i);
            out[i] = add(one.name, out[i], Standing::proven);
            prove(out[i]);
            remember_one(out[i], one.id);
        }
    }
    /// Like intern(), for names reported by a peer. `out[i]` is kNone for a new name that exceeds
    /// the hearsay limit. @return the number of such names
    template <class NameAt>
    std::size_t intern_hearsay(std::size_t count, NameAt name, Index* out) {
        std::size_t unknown = 0;
        bool full = false;
        {
            const std::shared_lock lock(mutex_);
            for (std::size_t i = 0; i < count; ++i) {
                const std::string_view one = name(i);
                out[i] = find_name(one, hash_of(one));
                unknown += out[i] == kNone ? 1 : 0;
            }
            full = hearsay_ >= most_hearsay_;
        }
        if (unknown == 0 || full) {
            return unknown; // a flooding peer must not cause exclusive locking
        }
        const std::lock_guard lock(mutex_);
        for (std::size_t i = 0; i < count; ++i) {
            if (out[i] == kNone) {
                out[i] = add(name(i), kNone, Standing::hearsay);
                unknown -= out[i] == kNone ? 0 : 1;
            }
        }
        return unknown;
    }
    Index intern(std::string_view name, const Uuid& id) {
        Index index = kNone;
        intern(1, [&](std::size_t) { return Named{name, id}; }, &index);
        return index;
    }

    struct Known {
        Index index;
        Uuid id;
    };
    /// Records the partition ids of names that are already interned, which proves those names.
    void remember(std::span<const Known> ids);

    /// Records that a claim found no partitions with these names.
    void not_found(std::span<const Index> indices);
    /// Whether the hearsay limit is reached and at least half of those names do not exist. Indices
    /// cannot be freed individually, so the caller should then rebuild the queue.
    bool haunted() const;

    /// Starts a new period. @return how many names were added or looked up in the last one
    std::size_t take_used_count();

    /// Returns kNone for an unknown id. A recreated queue gives its partitions new ids, and only
    /// the latest id of a name is found.
    Index find(const Uuid& id) const;

    /// Calls `use(i, name)` for each index. The string stays valid for the life of the interner.
    template <class Use>
    void names(std::size_t count, const Index* indices, Use use) const {
        const std::shared_lock lock(mutex_);
        for (std::size_t i = 0; i < count; ++i) {
            use(i, text(indices[i]));
        }
    }

    std::size_t size() const;
    /// Bytes of heap memory held.
    std::size_t bytes() const;

private:
    /// An open-addressing hash table. Each 64-bit cell holds the hash in its upper half and index +
    /// 1 in its lower half. A lookup compares a string only if all 32 bits of the hash match, and
    /// growing reads no strings. The table grows incrementally: each insertion copies a few cells,
    /// and lookups search both arrays until all are copied.
    class Table {
    public:
        template <class Same>
        Index find(std::uint32_t hash, Same same) const {
            const Index index = find_in(cells_, hash, same);
            return index != kNone ? index : find_in(old_, hash, same);
        }
        /// @errors throws std::bad_alloc and changes nothing
        void insert(std::uint32_t hash, Index index);
        std::size_t bytes() const { return (cells_.size() + old_.size()) * sizeof(std::uint64_t); }

    private:
        using Cells = ZeroedBlock<std::uint64_t>;
        template <class Same>
        static Index find_in(const Cells& cells, std::uint32_t hash, Same same) {
            if (cells.empty()) {
                return kNone;
            }
            const std::size_t mask = cells.size() - 1;
            for (std::size_t at = hash & mask; cells[at] != 0; at = (at + 1) & mask) {
                const auto index = static_cast<Index>(cells[at] & UINT32_MAX) - 1;
                if (static_cast<std::uint32_t>(cells[at] >> 32) == hash && same(index)) {
                    return index;
                }
            }
            return kNone;
        }
        void put(std::uint64_t cell);
        Cells cells_;           ///< size is a power of two; at most 5/8 full to keep probes short
        Cells old_;             ///< the previous array, kept intact while the table grows
        std::size_t moved_ = 0; ///< cells of old_ already copied to cells_
        std::size_t used_ = 0;
    };

    enum class Standing : std::uint8_t {
        proven,
        hearsay, ///< only peers have reported the name
        missing  ///< hearsay, and a claim did not find the partition
    };
    struct Entry {
        const char* text;
        std::uint32_t length;
        Standing standing;
        /// The period of the last use. Written atomically under the shared lock.
        mutable std::uint16_t period;
        Uuid id; ///< all zero if unknown
    };

    static std::uint32_t hash_of(std::string_view name) noexcept;
    static std::uint32_t hash_of(const Uuid& id) noexcept;

    // The functions below require mutex_.
    Index find_name(std::string_view name, std::uint32_t hash) const;
    Index add(std::string_view name, Index known, Standing standing);
    void prove(Index index);
    void remember_one(Index index, const Uuid& id);
    std::string_view text(Index index) const {
        return {entries_[index].text, entries_[index].length};
    }
    const char* store(std::string_view name);

    Totals& totals_;
    const std::size_t most_hearsay_;
    std::size_t hearsay_ = 0; ///< unproven names, including the missing ones
    std::size_t missing_ = 0;
    std::uint16_t period_ = 0;
    mutable std::atomic<std::size_t> used_{0}; ///< names used in the current period
    mutable std::shared_mutex mutex_;
    Segmented<Entry> entries_;
    std::uint32_t size_ = 0;
    Table by_name_, by_id_;
    std::vector<std::unique_ptr<char[]>> chunks_;
    std::size_t chunk_size_ = 0, chunk_used_ = 0, chunk_bytes_ = 0;
};

} // namespace queen::hotlist
