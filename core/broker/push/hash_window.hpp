#pragma once
#include "broker/push/push_types.hpp"
#include "model/hash.hpp"

#include <cstdint>
#include <string_view>
#include <vector>

namespace queen::broker {

/// The message hashes at the offsets (from, upto] of one partition, searchable by hash.
///
/// It keeps 31 bits of each hash and 32 bits of its offset, about 14 bytes per message with the
/// free slots. A search may therefore return an offset that does not match, but it never misses
/// one.
///
/// Invariant: `upto` is the last offset of a segment.
/// After an exception the object must be discarded. Locks: none; the owner's.
class HashWindow {
public:
    /// An empty range at the segment that ends at `tip` and has the timestamp `at`.
    HashWindow(Offset tip, WallTime at) : from_(tip.value()), upto_(tip.value()), at_(at) {}

    /// Adds the segments that follow upto(), the last of which has the timestamp `at`, and forgets
    /// segments that are more than `window` older than that.
    void append(std::string_view hashes, WallTime at, std::chrono::seconds window);
    /// Adds the offsets that end at from().
    void prepend(std::string_view hashes);
    /// Forgets the `count` oldest offsets, at most all.
    void forget(std::size_t count);
    /// The offsets that may have one of these hashes, ascending.
    std::vector<Offset> find(std::string_view hashes) const;

    Offset from() const noexcept { return Offset{from_}; }
    Offset upto() const noexcept { return Offset{upto_}; }
    WallTime at() const noexcept { return at_; } ///< timestamp of the segment that holds upto()
    std::size_t size() const noexcept { return static_cast<std::size_t>(upto_ - from_); }
    std::size_t bytes() const noexcept; ///< of heap memory
    /// bytes() just after a rebuild. Following forget(), bytes() can be an eighth more.
    std::size_t reserved_bytes() const noexcept;
    static constexpr std::size_t kReservedPerHash = 16;

private:
    struct Slot {
        std::uint32_t key = 0; ///< zero: free
        std::uint32_t offset = 0;
    };
    /// An open-addressing table. A large window has several, so that rebuilding one is quick.
    /// Forgotten offsets keep their slots until the next rebuild.
    struct Table {
        std::vector<Slot> slots;
        std::size_t used = 0;
    };
    /// Segments that expire together.
    struct Generation {
        std::int64_t end;
        WallTime oldest, newest;
    };

    /// How far below upto() the slot's offset is.
    std::uint32_t age(Slot slot) const noexcept {
        return static_cast<std::uint32_t>(upto_) - slot.offset;
    }
    bool live(Slot slot) const noexcept { return slot.key != 0 && age(slot) < size(); }
    std::size_t table_of(std::uint32_t key) const noexcept;
    std::size_t home(const Table& table, std::uint32_t key) const noexcept;
    void prefetch(std::string_view hashes) const noexcept;
    void insert(std::string_view hashes, std::int64_t base);
    void insert(Slot slot);
    void place(Table& table, Slot slot) const noexcept;
    void rebuild(Table& table);
    void resize();

    std::int64_t from_;
    std::int64_t upto_;
    WallTime at_;
    std::vector<Table> tables_ = std::vector<Table>(1);
    std::size_t slots_ = 0;               ///< in all tables
    std::vector<Generation> generations_; ///< oldest first
};

} // namespace queen::broker
