// plugins/hotlist/ring.hpp - the hot-list of one (tenant, queue, group), split into sub-rings.
#pragma once
#include "agenda.hpp"
#include "figures.hpp"
#include "floor.hpp"
#include "interner.hpp"
#include "sub_ring.hpp"

#include <queen/plugin/candidates.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <vector>

namespace queen::hotlist {

/// The latest delay and window that the host has reported for a queue. Reads take no lock.
/// @thread any
class QueueRules {
public:
    /// Ignores a configuration that was read earlier than the current one.
    /// @return whether the delay or the window became shorter
    bool set(const plugin::QueueConfig& config);
    void fill(Rules& rules, SteadyTime now) const noexcept;

    /// A selection tells the claim to skip its window check only if the configuration was read
    /// within this time.
    static constexpr Nanoseconds kFresh = std::chrono::seconds(30);

private:
    std::mutex mutex_; ///< serializes writers; a leaf
    std::atomic<std::int64_t> delay_{0}, window_{0};
    std::atomic<std::int64_t> read_at_{INT64_MIN}; ///< stored last, so never newer than the values
};

/// A queue's identity and rules. They outlive its map entry while a selection refers to them.
struct QueueFacts {
    QueueFacts(const plugin::Queue& queue, bool is_traced)
        : key(queue.key), tenant(queue.tenant), name(queue.name), traced(is_traced) {}
    plugin::Queue view() const noexcept { return {key, tenant, name}; }

    const std::string key, tenant, name;
    const bool traced; ///< events on this queue are logged
    QueueRules rules;
};

/// Partition index i belongs to sub-ring i % shards. The ready lists of all sub-rings share one
/// order, so a ring serves its ready slots first in, first out.
///
/// Locks: none of its own. Each function locks one sub-ring at a time, never two.
/// @thread any
class Ring final : public Agenda::Item {
public:
    Ring(std::shared_ptr<QueueFacts> queue, std::string_view group, std::size_t shards,
         ReseedFloor::Intervals intervals, SteadyTime now, Totals& totals);
    /// Removes the ring's slots from the totals. Call it after dropping the ring from the map.
    void retire();

    struct Marked {
        Interner::Index index;
        std::uint32_t frames;
    };
    /// @param marks ordered by index % shards
    /// @return partitions that became ready
    std::size_t mark(std::span<const Marked> marks, SteadyTime now, const Rules& rules);
    struct Taken {
        bool held = false; ///< every slot has already waited for the queue's windowBuffer
        std::vector<CheckedOut> slots;
    };
    Taken take(std::size_t limit, std::uint64_t messages, SteadyTime now, const Rules& rules,
               ReadyAges& ages);
    void settle(const CheckedOut& entry, SteadyTime taken_at, const plugin::Verdict& verdict,
                SteadyTime now, const Rules& rules) {
        shard(entry.shard).settle(entry, taken_at, verdict, now, rules, order_);
    }
    bool put_back(const CheckedOut& entry) { return shard(entry.shard).put_back(entry); }
    void found(Interner::Index index, const plugin::Verdict& verdict, SteadyTime now,
               const Rules& rules) {
        shard(index % shards_.size()).found(local_of(index), verdict, now, rules, order_);
    }
    bool released(Interner::Index index, bool covered, SteadyTime now) {
        return shard(index % shards_.size()).released(local_of(index), covered, now, order_);
    }
    Interner::Index index_of(const CheckedOut& slot) const noexcept {
        return static_cast<Interner::Index>(slot.local * shards_.size() + slot.shard);
    }
    /// @return partitions that became ready
    std::size_t reseed(std::span<const Interner::Index> indices, SteadyTime now,
                       const Rules& rules);
    void hasten(SteadyTime now);
    /// Makes due wheel entries ready, at most kDrainAtOnce per sub-ring. @return how many
    std::size_t drain(SteadyTime now);

    struct Depth {
        std::uint64_t ready = 0, wheel = 0, in_flight = 0, ready_messages = 0;
        std::uint64_t due_shards = 0;            ///< sub-rings with a wheel entry that is due
        SteadyTime next_due = SteadyTime::max(); ///< earliest due time on the wheel
        bool idle() const noexcept { return ready + wheel + in_flight == 0; }
    };
    /// Takes no lock and allocates nothing.
    Depth depth(SteadyTime now) const noexcept;
    SteadyTime wheel_due() const noexcept;
    /// The ReadyOrder position of the oldest ready slot, or SubRing::kNever if there is none.
    std::int64_t oldest() const noexcept;
    std::size_t bytes() const;

    /// Records that a consumer used the ring, which postpones its trim. Marks do not count as use,
    /// so a broker that only receives pushes drops its rings.
    void served(SteadyTime now) noexcept {
        const std::int64_t at = now.time_since_epoch().count();
        // Limit the writes, or all consumers would contend for this cache line on every poll.
        if (at - served_.load(std::memory_order_relaxed) > kServedGrain.count()) {
            served_.store(at, std::memory_order_relaxed);
        }
    }
    SteadyTime last_served() const noexcept {
        return SteadyTime(Nanoseconds(served_.load(std::memory_order_relaxed)));
    }

    const std::shared_ptr<QueueFacts>& queue() const noexcept { return queue_; }
    const std::string& group() const noexcept { return group_; }
    plugin::Scope scope() const noexcept { return {queue_->view(), group_}; }
    ReseedFloor& floor() noexcept { return floor_; }
    std::size_t shards() const noexcept { return shards_.size(); }
    /// Selections of names since a pop last scanned the database. While the ring is cold and its
    /// reseed is failing, this count forces an occasional scan.
    std::atomic<std::uint32_t> names_in_a_row{0};
    std::atomic<bool> scanning{false}; ///< a pop is scanning because the ring is cold
    std::atomic<bool> dropped{false};  ///< removed from the map; it wakes no more pops

    static constexpr Nanoseconds kServedGrain = std::chrono::milliseconds(100);
    /// Maximum number of wheel entries that a sub-ring makes ready while it holds its lock, so that
    /// 100,000 entries that are due together do not block marks and takes. A guess, about 50 us.
    static constexpr std::size_t kDrainAtOnce = 1024;

private:
    SubRing& shard(std::size_t at) noexcept { return shards_[at]; }
    Local local_of(Interner::Index index) const noexcept { // A shard's slots are contiguous.
        return static_cast<Local>(index / shards_.size());
    }

    const std::shared_ptr<QueueFacts> queue_;
    const std::string group_;
    std::vector<SubRing> shards_;
    ReadyOrder order_;
    ReseedFloor floor_;
    std::atomic<std::int64_t> served_;
};

} // namespace queen::hotlist
