#include "broker/push/hash_window.hpp"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

namespace queen::broker {
namespace {

constexpr std::size_t kHashBytes = sizeof(TxnHash);
/// A hash is kept for at most this fraction of the window too long.
constexpr int kGenerations = 32;
constexpr std::size_t kHashesPerTable = 32 * 1024;
constexpr std::size_t kMinSlots = 8;
constexpr std::size_t kMaxPrefetched = 256;

std::int64_t count_of(std::string_view hashes) noexcept {
    return static_cast<std::int64_t>(hashes.size() / kHashBytes);
}

std::uint32_t key_at(std::string_view hashes, std::int64_t index) noexcept {
    std::uint32_t key = 0;
    std::memcpy(&key, hashes.data() + static_cast<std::size_t>(index) * kHashBytes, sizeof key);
    return key | 1;
}

} // namespace

void HashWindow::append(std::string_view hashes, WallTime at, std::chrono::seconds window) {
    if (hashes.empty()) {
        return;
    }
    const auto kept = std::ranges::find_if(
        generations_, [&](const Generation& g) { return g.newest >= at - window; });
    if (kept != generations_.begin()) {
        from_ = std::prev(kept)->end;
        generations_.erase(generations_.begin(), kept);
    }
    if (generations_.empty() || (at - generations_.back().oldest) * kGenerations > window) {
        generations_.push_back({.oldest = at});
    }
    const auto base = upto_ + 1;
    generations_.back().end = upto_ += count_of(hashes);
    generations_.back().newest = at_ = at;
    insert(hashes, base);
}

void HashWindow::prepend(std::string_view hashes) {
    if (hashes.empty()) {
        return;
    }
    // Their timestamps are unknown, so they expire with the oldest generation.
    if (generations_.empty()) {
        generations_.push_back({upto_, at_, at_});
    }
    from_ -= count_of(hashes);
    insert(hashes, from_ + 1);
}

void HashWindow::forget(std::size_t count) {
    from_ += static_cast<std::int64_t>(std::min(count, size()));
    std::erase_if(generations_, [this](const Generation& g) { return g.end <= from_; });
    if (slots_ > size() * 9 / 4 + kMinSlots * tables_.size()) {
        resize();
    }
}

std::vector<Offset> HashWindow::find(std::string_view hashes) const {
    prefetch(hashes);
    std::vector<Offset> found;
    for (std::int64_t i = 0; i < count_of(hashes); ++i) {
        const auto key = key_at(hashes, i);
        const auto& table = tables_[table_of(key)];
        const auto& slots = table.slots;
        for (auto at = home(table, key); !slots.empty() && slots[at].key != 0;
             at = at + 1 == slots.size() ? 0 : at + 1) {
            if (slots[at].key == key && live(slots[at])) {
                found.emplace_back(upto_ - age(slots[at]));
            }
        }
    }
    std::ranges::sort(found);
    found.erase(std::unique(found.begin(), found.end()), found.end());
    return found;
}

std::size_t HashWindow::bytes() const noexcept {
    return slots_ * sizeof(Slot) + tables_.capacity() * sizeof(Table) +
           generations_.capacity() * sizeof(Generation);
}

std::size_t HashWindow::reserved_bytes() const noexcept {
    return bytes() - slots_ * sizeof(Slot) + kMinSlots * sizeof(Slot) * tables_.size() +
           size() * kReservedPerHash;
}

// The upper bits of a key select the table, and the bits after them the slot.
std::size_t HashWindow::table_of(std::uint32_t key) const noexcept {
    return key * tables_.size() >> 32;
}

std::size_t HashWindow::home(const Table& table, std::uint32_t key) const noexcept {
    return static_cast<std::uint32_t>(key * tables_.size()) * table.slots.size() >> 32;
}

// Nearly every access misses the CPU cache, so the misses are started together.
void HashWindow::prefetch(std::string_view hashes) const noexcept {
    hashes = hashes.substr(0, kMaxPrefetched * kHashBytes);
    for (std::int64_t i = 0; i < count_of(hashes); ++i) {
        const auto key = key_at(hashes, i);
        const auto& table = tables_[table_of(key)];
        __builtin_prefetch(table.slots.data() + home(table, key));
    }
}

void HashWindow::insert(std::string_view hashes, std::int64_t base) {
    if (size() > tables_.size() * kHashesPerTable || slots_ > 4 * size() + kMinSlots) {
        resize();
    }
    prefetch(hashes);
    for (std::int64_t i = 0; i < count_of(hashes); ++i) {
        insert({key_at(hashes, i), static_cast<std::uint32_t>(base + i)});
    }
}

void HashWindow::insert(Slot slot) {
    auto& table = tables_[table_of(slot.key)];
    if ((table.used + 1) * 4 > table.slots.size() * 3) {
        rebuild(table);
    }
    place(table, slot);
}

void HashWindow::place(Table& table, Slot slot) const noexcept {
    auto at = home(table, slot.key);
    while (table.slots[at].key != 0) {
        at = at + 1 == table.slots.size() ? 0 : at + 1;
    }
    table.slots[at] = slot;
    ++table.used;
}

/// Drops the forgotten offsets and leaves the table half full.
void HashWindow::rebuild(Table& table) {
    auto old = std::exchange(table, {}).slots;
    slots_ -= old.size();
    std::erase_if(old, [this](Slot slot) { return !live(slot); });
    table.slots.resize(kMinSlots + 2 * std::max(old.size(), size() / tables_.size()));
    slots_ += table.slots.size();
    for (const Slot slot : old) {
        place(table, slot);
    }
}

/// Fits the number of tables to the size. Each old table is freed as soon as it has been moved.
void HashWindow::resize() {
    auto old =
        std::exchange(tables_, std::vector<Table>(std::bit_ceil(size() / kHashesPerTable + 1)));
    slots_ = 0;
    for (auto& table : old) {
        for (const Slot slot : std::exchange(table.slots, {})) {
            if (live(slot)) {
                insert(slot);
            }
        }
    }
}

} // namespace queen::broker
