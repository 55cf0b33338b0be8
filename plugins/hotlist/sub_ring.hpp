// plugins/hotlist/sub_ring.hpp - the slot state machine. With S shards, a sub-ring holds the slots
// of every S-th partition of a ring. The main transitions are:
//
//   State      Meaning                   Event                              Next state
//   IDLE       no known messages         mark, reseed row, partial release  READY
//                                        mark on a deferred queue           WHEEL
//   READY      queued for a claim        take                               IN FLIGHT
//   IN FLIGHT  a pop is claiming it      verdict: leased, or deferred       WHEEL
//                                        verdict: empty, same epoch         IDLE
//                                        other verdict, reseed row          READY
//   WHEEL      waits for a lease, delay  due, lease released                READY
//              or window to end          drained batch fully acknowledged   IDLE
//
// A queue is "deferred" if it has delayedProcessing or windowBuffer. A claim is "drained" if it
// reached the end of the partition, and a release is "covered" if the whole batch was acknowledged.
//
// A push can commit after a claim has read the partition but before its verdict arrives. Each slot
// therefore has an epoch, which is incremented by every mark, and by a release while the slot is in
// flight. A take records the epoch. If it has changed when the verdict arrives, the verdict may be
// stale, and an empty one makes the slot ready again. A covered release voids only an empty
// verdict, so it sets a flag and leaves the epoch.
//
// A slot is cleared (set to IDLE) in only two cases: an empty verdict with an unchanged epoch, and
// a covered release of a drained claim with no mark since. In every doubtful case the slot is kept,
// because that costs only an empty claim, while a wrong clear delays messages until the next
// reseed.
//
// The wheel is two heaps. Deadlines (the end of a delay, window or lease) become ready when due.
// Rechecks of leases that are still running usually find nothing, so they enter the ready list only
// a few at a time and never pile up in front of new messages.
#pragma once
#include "figures.hpp"
#include "segmented.hpp"

#include <queen/plugin/candidates.hpp>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <span>
#include <vector>

namespace queen::hotlist {

using Local = std::uint32_t; ///< index of a slot in its sub-ring

/// A snapshot of the plugin's options and the queue's configuration, valid for one call.
struct Rules {
    Nanoseconds pad{0};             ///< added to delays and lease expiries, for clock skew
    std::uint64_t window_batch = 1; ///< messages that end a window early
    Nanoseconds delay{0};           ///< delayedProcessing
    Nanoseconds window{0};          ///< windowBuffer
    bool config_fresh = false;      ///< recent enough to let the claim skip its window check
    /// A leased partition is rechecked after this long. The release may have been reported to
    /// another broker, and then nothing else brings the partition back.
    Nanoseconds lease_recheck = std::chrono::seconds(1);

    bool deferred() const noexcept { return delay.count() > 0 || window.count() > 0; }
    bool only_window() const noexcept { return delay.count() <= 0 && window.count() > 0; }
};

/// With more leases than this in a sub-ring, the old ones are rechecked less often, so that the
/// rate stays near this number. Eight sub-rings make about 1,000 rechecks a second.
inline constexpr std::uint32_t kRechecksPerSecond = 128;
/// A backed-off recheck waits this multiple of the time since the last delivery or mark.
inline constexpr int kRecheckBackoff = 3;
inline constexpr Nanoseconds kLongestRecheck = std::chrono::seconds(30);
/// Rechecks allowed in an otherwise empty ready list. Eight sub-rings fill one claim of 16 names.
inline constexpr std::uint32_t kRechecksInLine = 2;
/// How far put_back() searches for a slot's place. Only slots that were put back can be ahead of
/// it. A guess.
inline constexpr std::size_t kLongestSearch = 128;
/// Bounds of the interval at which an empty partition of a deferred queue is retried.
inline constexpr Nanoseconds kLeastEmptyRevisit = std::chrono::milliseconds(50);
inline constexpr Nanoseconds kMostEmptyRevisit = std::chrono::milliseconds(1000);
/// The age of a delayed message is unknown if only a reseed reported its partition. The retry
/// interval is then the time since that reseed divided by this number. Delivery is late by at most
/// that fraction, and 100,000 such slots are not retried every second after a restart. A guess.
inline constexpr int kWalkedRevisitPart = 16;
inline constexpr Nanoseconds kMostWalkedRevisit = std::chrono::seconds(30);
/// On a deferred queue, an empty claim may be hiding messages that are not yet visible. It clears
/// the slot only if the last mark, delivery or reseed row is older than the longer of delay and
/// window, plus twice the pad, plus this margin. Without a limit, the slot would be retried
/// forever.
inline constexpr Nanoseconds kGhostSlack = std::chrono::milliseconds(1000);

/// Assigns positions in the ready order of a whole ring. A position is the current time in
/// nanoseconds, made strictly increasing, so it gives both the order and the age of a ready slot.
/// @thread any
class ReadyOrder {
public:
    std::int64_t next(SteadyTime now) noexcept {
        const std::int64_t wanted = now.time_since_epoch().count();
        std::int64_t last = last_.load(std::memory_order_relaxed);
        std::int64_t mine;
        do {
            mine = wanted > last ? wanted : last + 1;
        } while (!last_.compare_exchange_weak(last, mine, std::memory_order_relaxed));
        return mine;
    }
    /// The last position assigned. Slots that become ready later get higher ones.
    std::int64_t newest() const noexcept { return last_.load(std::memory_order_relaxed); }

private:
    std::atomic<std::int64_t> last_{INT64_MIN};
};

/// A slot that a take checked out.
struct CheckedOut {
    std::uint32_t epoch; ///< the slot's epoch at checkout; a later change prevents a clear
    Local local;
    std::uint16_t visit; ///< distinguishes this checkout from later ones of the same slot
    std::uint16_t shard;
    std::uint32_t batch = 0; ///< the marked messages at checkout
};

/// The slots, ready list and wheel of one shard of a ring.
///
/// Invariant: a slot is in the ready list if and only if it is READY. A wheel cell is live only
/// while its slot is in state WHEEL and due at the cell's time. Stale cells are dropped when they
/// reach the top of their heap, or all at once when they outnumber the live ones.
/// Locks: `mutex_` is a leaf. Every public function that changes slots takes it. The counts, head()
/// and due() are read without it.
/// @thread any
class alignas(64) SubRing {
public:
    static constexpr Local kNoSlot = UINT32_MAX;

    SubRing() = default;
    ~SubRing();
    SubRing(const SubRing&) = delete;
    SubRing& operator=(const SubRing&) = delete;
    /// Subtracts this sub-ring's slots from the totals. Call it when the ring is dropped.
    void retire();
    /// Call once, before any other function. `totals` must outlive the sub-ring.
    void count_in(Totals& totals, std::size_t stripe) {
        totals_ = &totals;
        stripe_ = stripe;
    }
    static constexpr std::int64_t kNever = INT64_MAX;

    struct Marked {
        Local local;
        std::uint32_t frames;
    };
    /// The remaining demand of a take, shared by all sub-rings. A take stops once it expects a full
    /// batch, which leaves the other slots to concurrent pops.
    struct Wanted {
        std::size_t names = 0;      ///< maximum number of further slots
        std::uint64_t messages = 0; ///< messages still wanted, according to the slots' estimates
        bool first = true;          ///< nothing taken yet; a take gets at least one ready slot
        bool held = false;          ///< the first slot has already waited for its window
        bool differs = false;       ///< the next slot differs in `held`, which ends the take
    };

    /// @return slots that became ready
    std::size_t mark(std::span<const Marked> marks, SteadyTime now, const Rules& rules,
                     ReadyOrder& order);
    /// Makes at most `most` due wheel entries ready. @return how many
    std::size_t drain(SteadyTime now, ReadyOrder& order, std::size_t most);
    /// Checks out slots from the head of the ready list, up to position `no_younger_than`.
    void take(Wanted& wanted, std::int64_t no_younger_than, std::uint16_t shard, SteadyTime now,
              const Rules& rules, ReadyAges& ages, std::vector<CheckedOut>& out);
    /// Applies a claim's verdict to a slot that was checked out.
    /// @param taken_at the time of the checkout; the claim read the partition after it
    void settle(const CheckedOut& entry, SteadyTime taken_at, const plugin::Verdict& verdict,
                SteadyTime now, const Rules& rules, ReadyOrder& order);
    /// Returns a slot to the position in the ready list that it had before its checkout.
    /// @return false if nothing was done, and the slot still needs settle()
    bool put_back(const CheckedOut& entry);
    /// Applies a verdict for a partition that a pop's database scan found, without a checkout.
    void found(Local local, const plugin::Verdict& verdict, SteadyTime now, const Rules& rules,
               ReadyOrder& order);
    /// Handles the end of a lease. @return whether the slot became ready
    bool released(Local local, bool covered, SteadyTime now, ReadyOrder& order);
    /// Applies the rows of a reseed. @return slots that became ready
    std::size_t reseed(std::span<const Local> locals, SteadyTime now, const Rules& rules,
                       ReadyOrder& order);

    // These values are exact unless another thread is changing the sub-ring.
    std::uint64_t ready() const noexcept { return ready_.load(std::memory_order_relaxed); }
    std::uint64_t wheel() const noexcept { return wheel_.load(std::memory_order_relaxed); }
    std::uint64_t in_flight() const noexcept { return in_flight_.load(std::memory_order_relaxed); }
    std::uint64_t ready_messages() const noexcept {
        return ready_messages_.load(std::memory_order_relaxed);
    }
    /// The position of the first ready slot, or kNever if there is none.
    std::int64_t head() const noexcept { return head_.load(std::memory_order_acquire); }
    /// When the next wheel entry can become ready; kNever: none.
    std::int64_t due() const noexcept { return due_.load(std::memory_order_seq_cst); }
    /// Makes all deadlines due now. Called when the delay or window has become shorter.
    void hasten(SteadyTime now);
    std::size_t bytes() const;
    static constexpr std::size_t slot_bytes() noexcept { return sizeof(Slot); }

private:
    enum class State : std::uint8_t { idle = 0, ready, wheel, in_flight };

    /// A zeroed slot is idle and has never been used.
    struct Slot {
        std::int64_t at;         ///< READY, IN FLIGHT: ReadyOrder position. WHEEL: due time.
        std::int64_t first_mark; ///< start of the window: first mark since the slot had no messages
        std::int64_t last_news;  ///< time of the last mark, delivery or reseed row
        std::int64_t lease_end;  ///< expiry of the lease that `drained` refers to
        std::uint32_t epoch;
        std::uint32_t batch; ///< messages marked since the last claim; may be too low
        /// The size of the last claim if it left messages behind, as an estimate for the next
        /// claim. Without it, a pop on a backlog with no new marks would take the maximum number of
        /// candidates.
        std::uint32_t left;
        Local next; ///< next slot in the ready list
        /// The window that the slot has waited for (READY) or is waiting for (WHEEL); 0 for none.
        std::uint32_t held_ms;
        std::uint16_t visit;
        State state;
        bool drained : 1; ///< the last claim reached the partition's end
        /// On a delayed queue: only a reseed reported the partition, so its messages' age is
        /// unknown.
        bool walked : 1;
        bool awaits_recheck : 1; ///< WHEEL: its cell is in rechecks_
        bool rechecking : 1;     ///< READY, IN FLIGHT: it came from rechecks_
        bool released : 1;       ///< a lease has ended since the last checkout began
    };
    static_assert(sizeof(Slot) <= 56, "a million of them are held");

    struct Cell {
        std::int64_t due;
        Local local;
    };
    using Heap = std::vector<Cell>; ///< min-heap by due
    static bool later(const Cell& a, const Cell& b) noexcept { return a.due > b.due; }

    // The functions below require mutex_.
    Slot& slot(Local local);
    /// A low estimate of the number of messages that a claim will find.
    static std::uint32_t thought(const Slot& slot) noexcept {
        return std::max(slot.batch, slot.left);
    }
    void make_ready(Local local, SteadyTime now, std::uint32_t held_ms, ReadyOrder& order);
    void link_ready(Local local, Local& link);
    void park(Local local, SteadyTime until, std::uint32_t held_ms = 0);
    void park_leased(Local local, SteadyTime until, bool quiet, bool again, SteadyTime now,
                     const Rules& rules);
    void push_cell(Heap& heap, Local local, SteadyTime until);
    bool crowded() const noexcept { return wheel_count_ > kRechecksPerSecond; }
    /// Rechecks may fill half of a long ready list, so that a backlog does not starve them.
    bool admits_recheck() const noexcept {
        return ready_rechecks_ < std::max(kRechecksInLine, ready_count_ - ready_rechecks_);
    }
    Heap* next_heap();
    bool window_over(const Slot& slot, SteadyTime now, const Rules& rules) const;
    void clear(Slot& slot);
    void unlink_head();
    void enter(Slot& slot, State to);
    bool live(const Cell& cell) const {
        const Slot& slot = slots_[cell.local];
        return slot.state == State::wheel && slot.at == cell.due;
    }
    void sweep_wheel();
    static void pop_cell(Heap& heap);
    void publish();
    void settle_empty(Local local, bool quiet, SteadyTime taken_at, SteadyTime now,
                      const Rules& rules, ReadyOrder& order);

    Totals* totals_ = nullptr;
    std::size_t stripe_ = 0;
    mutable std::mutex mutex_;
    Segmented<Slot> slots_;
    Heap deadlines_, rechecks_;
    Local first_ = kNoSlot, last_ = kNoSlot;
    std::uint32_t ready_count_ = 0, wheel_count_ = 0, in_flight_count_ = 0;
    std::uint32_t ready_rechecks_ = 0; ///< part of ready_count_
    std::uint64_t ready_messages_count_ = 0;

    std::atomic<std::uint32_t> ready_{0}, wheel_{0}, in_flight_{0};
    std::atomic<std::uint64_t> ready_messages_{0};
    std::atomic<std::int64_t> head_{kNever}, due_{kNever};
};

} // namespace queen::hotlist
