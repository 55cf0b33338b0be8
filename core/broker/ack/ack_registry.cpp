#include "broker/ack/ack_registry.hpp"

#include "model/names.hpp"

#include <algorithm>
#include <numeric>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;

/// How long an entry outlives its lease, which may have been extended (guess).
constexpr auto kGrace = 10s;
constexpr auto kUnknownLease = 60s;
constexpr auto kSweepEvery = 5s;
/// Bounds the time for which a sweep holds the lock (guess).
constexpr int kMaxSwept = 4096;
/// The nodes of both maps and the overhead of their strings (guess).
constexpr std::size_t kLeaseOverhead = 160;

std::string text_of(const AckRegistry::Key& key) {
    std::string text;
    text.reserve(key.tenant.size() + 1 + key.partition_id.bytes.size() + key.group.size());
    text.append(key.tenant).push_back(kKeySeparator);
    text.append(reinterpret_cast<const char*>(key.partition_id.bytes.data()),
                key.partition_id.bytes.size());
    return text.append(key.group);
}

void add_lease(std::string& key, std::string_view worker) {
    key.append(1, kKeySeparator).append(worker);
}

std::size_t size_of(const AckRegistry::Span& span) {
    return static_cast<std::size_t>(span.last.value() - span.first.value() + 1);
}

std::size_t size_of(const std::vector<AckRegistry::Span>& spans) {
    return std::transform_reduce(spans.begin(), spans.end(), std::size_t{0}, std::plus(),
                                 [](const auto& span) { return size_of(span); });
}

std::size_t bytes_of(const std::string& key, std::size_t worker, const AckRegistry::Origin& origin,
                     std::size_t spans, std::size_t hashes) {
    return kLeaseOverhead + key.size() + worker + origin.queue.size() + origin.partition.size() +
           (spans - 1) * sizeof(AckRegistry::Span) +
           hashes * (sizeof(TxnHash) + sizeof(std::uint32_t));
}

} // namespace

std::optional<std::size_t> AckRegistry::Entry::index_of(const TxnHash& hash,
                                                        const Offset* offset) const {
    if (offset != nullptr) {
        std::size_t index = 0;
        for (const Span& span : offsets) {
            if (span.first <= *offset && *offset <= span.last) {
                index += size_of(Span{span.first, *offset}) - 1;
                return hash == TxnHash{} || hash == hashes[index] ? std::optional(index)
                                                                  : std::nullopt;
            }
            index += size_of(span);
        }
        return std::nullopt;
    }
    const auto found = std::lower_bound(
        by_hash.begin(), by_hash.end(), hash,
        [this](std::uint32_t index, const TxnHash& wanted) { return hashes[index] < wanted; });
    return found != by_hash.end() && hashes[*found] == hash ? std::optional<std::size_t>(*found)
                                                            : std::nullopt;
}

std::vector<AckRegistry::Span>
AckRegistry::Entry::ranges_of(const std::vector<TxnHash>& named,
                              const std::vector<Offset>& given) const {
    if (!given.empty() && given.size() != named.size()) {
        return {};
    }
    std::vector<std::size_t> indexes;
    indexes.reserve(named.size());
    for (std::size_t i = 0; i < named.size(); ++i) {
        const auto index = index_of(named[i], given.empty() ? nullptr : &given[i]);
        if (!index) {
            return {};
        }
        indexes.push_back(*index);
    }
    std::ranges::sort(indexes);
    std::vector<Span> ranges;
    auto span = offsets.begin();
    std::size_t before = 0; // the messages of earlier spans
    for (const std::size_t index : indexes) {
        for (; index >= before + size_of(*span); ++span) {
            before += size_of(*span);
        }
        const Offset offset{span->first.value() + static_cast<std::int64_t>(index - before)};
        if (!ranges.empty() && ranges.back().first <= offset &&
            offset.value() <= ranges.back().last.value() + 1) {
            ranges.back().last = offset;
        } else {
            ranges.push_back({offset, offset});
        }
    }
    std::ranges::sort(ranges, {}, &Span::first);
    return ranges;
}

void AckRegistry::remember(const Key& key, std::string_view worker, std::vector<Span> offsets,
                           std::vector<TxnHash> hashes,
                           std::optional<std::chrono::milliseconds> lease, Origin origin) {
    if (hashes.empty() || hashes.size() != size_of(offsets)) {
        return;
    }
    std::vector<std::uint32_t> by_hash(hashes.size());
    std::iota(by_hash.begin(), by_hash.end(), 0U);
    std::ranges::sort(by_hash,
                      [&](std::uint32_t a, std::uint32_t b) { return hashes[a] < hashes[b]; });
    const auto equal = [&](std::uint32_t a, std::uint32_t b) { return hashes[a] == hashes[b]; };
    if (std::adjacent_find(by_hash.begin(), by_hash.end(), equal) != by_hash.end()) {
        return;
    }
    hashes.shrink_to_fit();
    const auto now = clock_.now();
    auto text = text_of(key);
    if (origin.individual) {
        add_lease(text, worker);
    }
    const std::lock_guard lock(mutex_);
    if (const auto old = entries_.find(text); old != entries_.end()) {
        drop(old);
    }
    if (now >= next_sweep_) {
        sweep(now);
        next_sweep_ = now + kSweepEvery;
    }
    const auto bytes = bytes_of(text, worker.size(), origin, offsets.size(), hashes.size());
    if (bytes > options_.bytes) {
        return;
    }
    while (stats_.bytes + bytes > options_.bytes) {
        drop(entries_.find(*by_expiry_.begin()->second));
        ++stats_.evictions;
    }
    const auto place = entries_.try_emplace(std::move(text)).first;
    const auto expires =
        now + (lease ? SteadyTime::duration(*lease) + kGrace : SteadyTime::duration(kUnknownLease));
    place->second = {.worker = std::string(worker),
                     .offsets = std::move(offsets),
                     .origin = std::move(origin),
                     .hashes = std::move(hashes),
                     .by_hash = std::move(by_hash),
                     .delivered_at = now,
                     .expiry = by_expiry_.emplace(expires, &place->first)};
    stats_.bytes += bytes;
}

std::optional<AckRegistry::Found> AckRegistry::take(const Key& key, std::string_view worker,
                                                    const std::vector<TxnHash>& hashes,
                                                    const std::vector<Offset>& offsets) {
    const auto now = clock_.now();
    auto text = text_of(key);
    const std::lock_guard lock(mutex_);
    const auto found = find(std::move(text), worker);
    const bool leased = found != entries_.end() && found->second.worker == worker &&
                        found->second.expiry->first > now;
    auto ranges = leased ? found->second.ranges_of(hashes, offsets) : std::vector<Span>();
    if (ranges.empty() || (ranges.size() > 1 && !found->second.origin.individual)) {
        ++stats_.misses;
        return std::nullopt;
    }
    ++stats_.hits;
    const Entry& entry = found->second;
    Found result{std::move(ranges), entry.origin, entry.expiry->first - kGrace <= now};
    result.leased_for = now - entry.delivered_at;
    if (entry.origin.individual ? size_of(result.ranges) == entry.hashes.size()
                                : result.ranges.back().last == entry.offsets.back().last) {
        drop(found);
    }
    return result;
}

void AckRegistry::forget(const Key& key, std::string_view worker) {
    auto text = text_of(key);
    const std::lock_guard lock(mutex_);
    if (const auto found = find(std::move(text), worker); found != entries_.end()) {
        drop(found);
    }
}

/// @param worker empty for any lease of a cursor with ordering
AckRegistry::Entries::iterator AckRegistry::find(std::string key, std::string_view worker) {
    const auto found = entries_.find(key);
    if (found != entries_.end() && (worker.empty() || found->second.worker == worker)) {
        return found;
    }
    add_lease(key, worker);
    return entries_.find(key);
}

std::optional<Nanoseconds> AckRegistry::leased_for(const Key& key, std::string_view worker) {
    const auto now = clock_.now();
    const std::lock_guard lock(mutex_);
    const auto found = find(text_of(key), worker);
    return found != entries_.end() ? std::optional(now - found->second.delivered_at) : std::nullopt;
}

void AckRegistry::refused() {
    const std::lock_guard lock(mutex_);
    ++stats_.refused;
}

AckRegistry::Stats AckRegistry::stats() const {
    const std::lock_guard lock(mutex_);
    auto stats = stats_;
    stats.entries = entries_.size();
    return stats;
}

void AckRegistry::drop(Entries::iterator place) {
    const auto& entry = place->second;
    stats_.bytes -= bytes_of(place->first, entry.worker.size(), entry.origin, entry.offsets.size(),
                             entry.hashes.size());
    by_expiry_.erase(entry.expiry);
    entries_.erase(place);
}

void AckRegistry::sweep(SteadyTime now) {
    for (int i = 0; i < kMaxSwept && !by_expiry_.empty() && by_expiry_.begin()->first <= now; ++i) {
        drop(entries_.find(*by_expiry_.begin()->second));
    }
}

} // namespace queen::broker
