#pragma once
#include "base/clock.hpp"

#include <algorithm>
#include <cstdint>
#include <unordered_map>

namespace queen::broker {

/// Remembers the partitions in which retention found nothing to delete, usually because a consumer
/// group has stopped. Such a partition is skipped for 8 runs, and twice as many each time that
/// happens again, up to 512. It is not thread-safe.
class RetentionBackoff {
public:
    void begin_run() {
        ++run_;
        if (entries_.size() >= kMaxEntries) { // forget the partitions that are no longer due
            std::erase_if(entries_, [this](const auto& entry) {
                return entry.second.until + kLongest < run_;
            });
        }
    }

    /// The backoff ends early if the partition's oldest message has changed.
    bool skips(Uuid partition, WallTime oldest_at) {
        const auto found = entries_.find(partition);
        if (found == entries_.end()) {
            return false;
        }
        if (found->second.oldest_at != oldest_at) {
            entries_.erase(found);
            return false;
        }
        return run_ < found->second.until;
    }

    void record(Uuid partition, WallTime oldest_at, bool deleted_anything) {
        if (deleted_anything) {
            entries_.erase(partition);
        } else if (entries_.size() < kMaxEntries || entries_.contains(partition)) {
            Entry& entry = entries_[partition];
            entry.oldest_at = oldest_at;
            entry.runs = std::clamp(entry.runs * 2, kFirst, kLongest);
            entry.until = run_ + entry.runs;
        }
    }

private:
    /// Further partitions are checked in every run (guess).
    static constexpr std::size_t kMaxEntries = 100'000;
    static constexpr std::uint64_t kFirst = 8, kLongest = 512;

    struct Entry {
        WallTime oldest_at{};
        std::uint64_t runs = 0;  ///< the length of the backoff
        std::uint64_t until = 0; ///< the run that checks the partition again
    };

    std::uint64_t run_ = 0;
    std::unordered_map<Uuid, Entry> entries_;
};

} // namespace queen::broker
