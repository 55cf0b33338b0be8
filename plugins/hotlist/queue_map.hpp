// plugins/hotlist/queue_map.hpp - the tracked queues and the rings of their groups.
#pragma once
#include "agenda.hpp"
#include "interner.hpp"
#include "ring.hpp"

#include <queen/plugin/candidates.hpp>

#include <array>
#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace queen::hotlist {

using RingPtr = std::shared_ptr<Ring>;
using Rings = std::vector<RingPtr>; ///< ordered by group

/// Returns a reference into `rings`, or to a null pointer if the group has no ring.
const RingPtr& find_ring(const Rings& rings, std::string_view group);

/// A queue that at least one group polls, with its partition names.
class TrackedQueue final : public Agenda::Item {
public:
    TrackedQueue(std::shared_ptr<QueueFacts> facts_in, Totals& totals, std::size_t most_hearsay)
        : Item(Agenda::Kind::queue), facts(std::move(facts_in)), names(totals, most_hearsay) {}

    /// Records that the queue is in use, so that the next sweep keeps it.
    void touch() noexcept {
        if (!touched_.load(std::memory_order_relaxed)) {
            touched_.store(true, std::memory_order_relaxed);
        }
    }
    bool touched() const noexcept { return touched_.load(std::memory_order_relaxed); }
    bool take_touch() noexcept { return touched_.exchange(false, std::memory_order_relaxed); }

    const std::shared_ptr<QueueFacts> facts;
    Interner names;

private:
    std::atomic<bool> touched_{true};
};

using QueuePtr = std::shared_ptr<TrackedQueue>;

/// Queues by key. The map is sharded to reduce lock contention between queues.
///
/// Invariant: only enlist() adds a queue or a ring. A lookup never does, so arbitrary names from
/// clients cannot grow the map.
/// Locks: lookups share a shard's lock; adding and dropping take it exclusively. The agenda's lock
/// may be taken under it, but a sub-ring's lock never is.
/// @thread any
class QueueMap {
public:
    static constexpr std::size_t kShards = 32;

    /// Counts its queues and rings in `totals`, which must outlive it.
    explicit QueueMap(Totals& totals) : totals_(totals) {}

    struct Found {
        QueuePtr queue;
        std::shared_ptr<const Rings> rings; ///< a snapshot; non-null if `queue` is
        explicit operator bool() const noexcept { return queue != nullptr; }
    };
    struct Registered {
        QueuePtr queue;
        RingPtr ring;
        bool new_queue = false, new_ring = false;
    };

    Found find(std::string_view key) const;
    /// Calls `use(queue, ring)` under the shard's shared lock, without touching a reference count.
    /// `ring` is null when the group has none. @return false when the queue is not tracked
    template <class Use>
    bool look(std::string_view key, std::string_view group, Use use) const {
        const Shard& shard = shard_of(key);
        const std::shared_lock lock(shard.mutex);
        const auto at = shard.queues.find(key);
        if (at == shard.queues.end()) {
            return false;
        }
        use(*at->second.queue, find_ring(*at->second.rings, group).get());
        return true;
    }
    /// Finds or creates the scope's queue and ring.
    /// @param make_queue, make_ring called under the lock if the object does not exist yet
    Registered enlist(const plugin::Scope& scope, const std::function<QueuePtr()>& make_queue,
                      const std::function<RingPtr(std::shared_ptr<QueueFacts>)>& make_ring);

    /// Drops the group's rings, or whole queues if `group` is empty. An empty `queue` means all
    /// queues of the tenant. Other tenants are never affected.
    /// @return the rings that were dropped
    Rings forget(std::string_view tenant, std::string_view queue, std::string_view group,
                 Agenda& agenda);
    /// Drops the ring if no pop has used it since `unserved_since` and no slot is in flight. The
    /// queue is dropped with its last ring, unless another thread holds a reference to it.
    bool trim(Ring& ring, SteadyTime unserved_since, Agenda& agenda);
    /// Drops the queue if it has not been touched, no other thread holds a reference to it, and all
    /// its slots are idle. `queue` is compared but never dereferenced.
    bool sweep(std::string_view key, const TrackedQueue* queue, Agenda& agenda);

    /// Calls `use(ring)` for the rings of one map shard after another, starting at shard `from`,
    /// until about `most` have been visited. @return the shard at which to continue
    template <class Use>
    std::size_t look_at_some(std::size_t from, std::size_t most, Use use) const {
        std::size_t looked = 0;
        for (std::size_t i = 0; i < kShards; ++i) {
            const Shard& shard = shards_[(from + i) % kShards];
            const std::shared_lock lock(shard.mutex);
            for (const auto& [key, entry] : shard.queues) {
                for (const RingPtr& ring : *entry.rings) {
                    use(*ring);
                    ++looked;
                }
            }
            if (looked >= most) {
                return (from + i + 1) % kShards;
            }
        }
        return from;
    }

private:
    struct Entry {
        QueuePtr queue;
        std::shared_ptr<const Rings> rings; ///< replaced as a whole
    };
    struct TextHash {
        using is_transparent = void;
        std::size_t operator()(std::string_view text) const noexcept {
            return std::hash<std::string_view>{}(text);
        }
    };
    using Queues = std::unordered_map<std::string, Entry, TextHash, std::equal_to<>>;
    struct alignas(64) Shard {
        mutable std::shared_mutex mutex;
        Queues queues;
    };
    Shard& shard_of(std::string_view key) { return shards_[TextHash{}(key) % kShards]; }
    const Shard& shard_of(std::string_view key) const { return shards_[TextHash{}(key) % kShards]; }
    /// Requires the shard's mutex, held exclusively.
    void drop_ring(Entry& entry, const Ring& ring, Agenda& agenda);
    /// @return the removed node, so that the caller can destroy it after unlocking
    Queues::node_type drop_queue(Queues& queues, Queues::iterator at, Agenda& agenda);
    void forget_in(Queues& queues, Queues::iterator at, std::string_view group, Agenda& agenda,
                   Rings& dropped);

    Totals& totals_;
    std::array<Shard, kShards> shards_;
};

} // namespace queen::hotlist
