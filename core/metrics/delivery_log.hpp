#pragma once
#include "base/clock.hpp"

#include <queen/plugin/types.hpp>

#include <array>
#include <deque>
#include <map>
#include <mutex>
#include <span>
#include <string>
#include <tuple>
#include <vector>

namespace queen::metrics {

/// The start or the end of the deliveries of consecutive messages.
struct DeliveryEvent {
    enum class Kind : std::uint8_t {
        delivered,
        consumed, ///< delivered with auto-ack
        finished, ///< completed, dead or suspended
        failed,   ///< it will be delivered again
        postponed
    };
    static constexpr std::array<std::string_view, 5> kKindNames{"delivered", "consumed", "finished",
                                                                "failed", "postponed"};
    static constexpr std::int32_t kUnknown = -1;

    Kind kind = Kind::delivered;
    std::uint8_t priority = 0;
    bool started = true;
    std::uint32_t lease = 0; ///< see lease_number()
    Uuid partition_id;
    std::int64_t offset = kUnknown; ///< of the first message; an ack need not state it
    std::int32_t messages = 1;
    /// As the ack states them.
    std::int32_t duration_ms = kUnknown, wait_ms = kUnknown, delay_ms = kUnknown;
    WallTime stored_at{}; ///< of a delivery
    WallTime at{};
};

/// Stands for a lease on every broker, without granting its rights. 0 for none.
std::uint32_t lease_number(std::string_view lease_id) noexcept;

/// The recent deliveries and acks of this broker, from which `queen-bench record` learns waits and
/// durations. A busy group displaces its own events before those of a quieter one.
///
/// Invariant: `size_` is the number of events, and at most `capacity_`.
/// Locks: `mutex_` is a leaf.
/// @thread any
class DeliveryLog {
public:
    /// 16 MiB, which is a few seconds at a broker's highest rate.
    static constexpr std::size_t kCapacity = (16U << 20U) / sizeof(DeliveryEvent);
    static constexpr std::size_t kMaxGroups = 2'000; ///< a guess

    using Group = std::tuple<std::string_view, std::string_view, std::string_view>;
    struct Page {
        std::vector<DeliveryEvent> events;
        std::int64_t next = 0; ///< the position after them
    };

    explicit DeliveryLog(std::size_t capacity = kCapacity) : capacity_(capacity) {}

    /// @param group its tenant, queue and name
    void add(const Group& group, std::span<const DeliveryEvent> events,
             WallTime now = SystemClock::wall());
    /// Positions count from the wall clock, so they keep rising through a restart.
    Page read(const Group& group, std::int64_t from, std::size_t limit) const;
    void forget(std::string_view tenant, std::string_view queue);

private:
    struct Events {
        std::int64_t first = 0; ///< the position of the oldest
        std::deque<DeliveryEvent> list{};
        WallTime added_at{};
    };
    struct Order {
        using is_transparent = void;
        bool operator()(const Group& a, const Group& b) const { return a < b; }
    };
    using Groups = std::map<std::tuple<std::string, std::string, std::string>, Events, Order>;

    Groups::iterator erase(Groups::iterator group);
    void drop_idle_groups();
    void shorten_longest();

    const std::size_t capacity_;
    mutable std::mutex mutex_;
    Groups groups_;
    std::size_t size_ = 0;
};

} // namespace queen::metrics
