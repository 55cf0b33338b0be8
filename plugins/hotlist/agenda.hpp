// plugins/hotlist/agenda.hpp - schedules rings and queues for future ticks, and decides when to
// request a tick from the host.
#pragma once
#include <queen/plugin/types.hpp>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

namespace queen::hotlist {

/// The rings and queues that need a tick, earliest first. A tick visits only those that are due, so
/// its cost does not grow with the number of queues.
///
/// Invariant: an item is either listed once, at `scheduled()`, or is not listed and `scheduled()`
/// is max(). A thread that makes an item due earlier publishes the new time and then calls note().
/// A tick unlists an item and then reads its times. At least one of the two therefore sees the
/// other's change.
/// Locks: `mutex_` is a leaf. It may be taken under a QueueMap lock, but never under a sub-ring's.
class Agenda {
public:
    /// Minimum interval between ticks. Without it, a thousand wheel entries that are a millisecond
    /// apart would each wake the ticker thread. 5 ms is negligible compared with `pad`.
    static constexpr Nanoseconds kSpacing = std::chrono::milliseconds(5);
    /// Maximum number of items per tick, so that ten thousand rings that are due together do not
    /// occupy the ticker for long. The next tick continues with the rest.
    static constexpr std::size_t kMostPerTick = 128;

    enum class Kind : std::uint8_t { ring, queue };

    class Item : public std::enable_shared_from_this<Item> {
    public:
        explicit Item(Kind kind) : kind_(kind) {}
        virtual ~Item() = default;
        Item(const Item&) = delete;
        Item& operator=(const Item&) = delete;
        Kind kind() const noexcept { return kind_; }
        SteadyTime scheduled() const noexcept {
            return SteadyTime(Nanoseconds(scheduled_.load(std::memory_order_seq_cst)));
        }

    private:
        friend class Agenda;
        using List = std::multimap<SteadyTime, std::weak_ptr<Item>>;
        const Kind kind_;
        std::atomic<std::int64_t> scheduled_{INT64_MAX};
        List::iterator place_{}; ///< guarded by the agenda's mutex_
        bool removed_ = false;   ///< guarded by the agenda's mutex_; stays true
    };

    /// Schedules the item for `when`, unless it is already scheduled earlier.
    /// @return the time to pass to tick_at(), if the host has no earlier tick scheduled
    std::optional<SteadyTime> note(Item& item, SteadyTime when);
    /// Unlists an item that was dropped. Later calls of note() ignore it.
    void remove(Item& item);

    /// Starts a tick: unlists and returns up to kMostPerTick due items. Until end() is called,
    /// note() requests no ticks.
    std::vector<std::shared_ptr<Item>> begin(SteadyTime now);
    /// @return when the next tick is due; max() when nothing is listed
    SteadyTime end();

private:
    mutable std::mutex mutex_;
    Item::List list_;
    SteadyTime last_tick_ = SteadyTime::min();
    SteadyTime asked_ = SteadyTime::max(); ///< the next tick requested from the host
};

} // namespace queen::hotlist
