#include "broker/push/dedup_cache.hpp"

#include <new>
#include <utility>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;

/// A partition that was used this recently is not evicted for another one. Otherwise two windows
/// that do not fit together would be loaded in turns.
constexpr auto kProtected = 5s;
constexpr auto kSweepInterval = 10s;
/// A window of up to kSmall hashes is cheap to reload, so it is dropped early. Otherwise
/// short-lived partitions would fill the cache.
constexpr std::size_t kSmall = 256;
constexpr auto kMaxIdleIfSmall = 5min;
constexpr auto kWarningInterval = 60s;
/// The list and map nodes of an entry, with the allocator's overhead.
constexpr std::size_t kNodeBytes = 128;

} // namespace

DedupCache::DedupCache(Ticker& ticker, const Clock& clock, Options options)
    : ticker_(ticker), clock_(clock), options_(std::move(options)) {}

VerifiedRange DedupCache::verify(const std::string& key, std::string_view hashes) {
    const std::lock_guard lock(mutex_);
    const auto entry = touch(key);
    if (entry == entries_.end()) {
        return {};
    }
    const auto& known = entry->hashes;
    VerifiedRange range{entry->id, known.from(), known.upto(), known.at(), known.find(hashes)};
    ++(range.suspects.empty() ? stats_.vouched : stats_.suspects);
    return range;
}

bool DedupCache::learn(const std::string& key, std::string_view hashes, const VerifiedRange& sent,
                       const PushOutcome& outcome) {
    std::unique_lock lock(mutex_);
    bool fitted = false;
    try {
        fitted = update(key, hashes, sent, outcome);
    } catch (const std::bad_alloc&) {
        // The range may now cover offsets whose hashes were not stored.
        if (const auto entry = touch(key); entry != entries_.end()) {
            drop(entry);
        }
        return false;
    }
    stats_.suppressed += fitted ? 0 : 1;
    const bool start_sweeping = !entries_.empty() && !std::exchange(sweeping_, true);
    const bool warn = !fitted && options_.warn && clock_.now() >= next_warning_;
    if (warn) {
        next_warning_ = clock_.now() + kWarningInterval;
    }
    lock.unlock();
    if (start_sweeping) {
        ticker_.at(clock_.now() + kSweepInterval, [this] { sweep(); });
    }
    if (warn) {
        options_.warn("the dedup cache is full, so some pushes are slower; raise dedup.cache_size "
                      "or shorten dedupWindowSeconds");
    }
    return fitted;
}

bool DedupCache::update(const std::string& key, std::string_view hashes, const VerifiedRange& sent,
                        const PushOutcome& outcome) {
    const auto& update = outcome.update;
    auto entry = touch(key);
    if (entry != entries_.end()) {
        const auto& known = entry->hashes;
        if (entry->id != sent.partition_id || known.from() != sent.from ||
            known.upto() != sent.upto || known.at() != sent.at) {
            return true; // Another result came first. The next append returns what is missing.
        }
        if (!update.trusted || outcome.window == 0s) {
            stats_.disbelieved += update.trusted ? 0 : 1;
            stats_.surprises += update.trusted ? 0 : 1;
            drop(std::exchange(entry, entries_.end()));
        }
    }
    if (outcome.window == 0s || (entry == entries_.end() && update.trusted)) {
        return true;
    }
    if (entry == entries_.end()) {
        entry = entries_.insert(entries_.end(),
                                {key, outcome.partition_id, {update.tip, update.tip_at}});
        entry->used = clock_.now();
        by_key_.emplace(entry->key, entry);
        if (!make_room(0)) {
            drop(entry);
            return false;
        }
        ++stats_.hydrations;
    }

    entry->window = outcome.window;
    auto& known = entry->hashes;
    const bool fits = update.below.empty() || make_room(update.below.size());
    if (fits) {
        known.prepend(update.below);
    }
    stats_.topups += update.above.empty() ? 0 : 1;
    known.append(update.above, update.tip_at, outcome.window);
    if (outcome.status == PushOutcome::Status::queued &&
        outcome.base.value() == known.upto().value() + 1) {
        known.append(hashes, outcome.created_at, outcome.window);
    }
    recount(*entry);
    // Windows that are in use may grow a quarter beyond the budget.
    if (!make_room(0) && stats_.bytes > options_.bytes + options_.bytes / 4) {
        ++stats_.evictions;
        drop(entry);
        return false;
    }
    return fits;
}

DedupCache::Entries::iterator DedupCache::touch(const std::string& key) {
    const auto found = by_key_.find(key);
    if (found == by_key_.end()) {
        return entries_.end();
    }
    entries_.splice(entries_.end(), entries_, found->second);
    found->second->used = clock_.now();
    return found->second;
}

/// Never evicts the most recently used entry, which the caller may be updating.
bool DedupCache::make_room(std::size_t bytes) {
    while (stats_.bytes + bytes > options_.bytes) {
        if (entries_.size() < 2 || clock_.now() - entries_.front().used < kProtected) {
            return false;
        }
        ++stats_.evictions;
        drop(entries_.begin());
    }
    return true;
}

void DedupCache::recount(Entry& entry) {
    stats_.bytes -= entry.counted_bytes;
    stats_.hashes -= entry.counted_hashes;
    entry.counted_bytes = sizeof(Entry) + kNodeBytes + entry.key.size() + entry.hashes.bytes();
    entry.counted_hashes = entry.hashes.size();
    stats_.bytes += entry.counted_bytes;
    stats_.hashes += entry.counted_hashes;
}

void DedupCache::drop(Entries::iterator entry) {
    stats_.bytes -= entry->counted_bytes;
    stats_.hashes -= entry->counted_hashes;
    by_key_.erase(entry->key);
    entries_.erase(entry);
}

/// Hashes expire when their partition is written. This frees the partitions that no longer are.
void DedupCache::sweep() {
    const auto now = clock_.now();
    std::unique_lock lock(mutex_);
    for (auto next = entries_.begin(); next != entries_.end();) {
        const auto entry = next++;
        const auto idle = now - entry->used;
        if (idle > entry->window || (idle > kMaxIdleIfSmall && entry->counted_hashes <= kSmall)) {
            drop(entry);
        } else if (idle <= kMaxIdleIfSmall) {
            break;
        }
    }
    sweeping_ = !entries_.empty();
    if (sweeping_) {
        lock.unlock();
        ticker_.at(now + kSweepInterval, [this] { sweep(); });
    }
}

DedupCache::Stats DedupCache::stats() const {
    const std::lock_guard lock(mutex_);
    auto stats = stats_;
    stats.partitions = entries_.size();
    return stats;
}

} // namespace queen::broker
