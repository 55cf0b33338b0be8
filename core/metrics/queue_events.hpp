#pragma once
#include <cstddef>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

namespace queen::metrics {

/// Something that happened to a queue, and that only the broker can know.
struct QueueEvent {
    enum class Kind {
        polled,
        throttled,
        rejected,
        undecryptable,
        corrupt,
        dropped,
        unknown_task,
        code_error,
        weights_ignored,
        source_paused,
        source_error,
        source_crashed,
        source_late,
        source_stuck
    };

    std::string tenant, queue;
    Kind kind;
    std::string group{}; ///< or the task or the source; empty: the whole queue
    /// The source's error, or its name if it has throttled the group.
    /// Events that differ only in it count as one.
    std::string error{};

    friend bool operator<(const QueueEvent& a, const QueueEvent& b) {
        return std::tie(a.tenant, a.queue, a.kind, a.group) <
               std::tie(b.tenant, b.queue, b.kind, b.group);
    }
    friend bool operator==(const QueueEvent&, const QueueEvent&) = default;
};

/// Collects the distinct events until they are reported.
/// Locks: `mutex_` is a leaf.
/// @thread any
class QueueEvents {
public:
    /// Names come from clients, so further events are dropped.
    static constexpr std::size_t kMaxEvents = 20'000;

    void add(QueueEvent event) {
        const std::lock_guard lock(mutex_);
        if (events_.size() < kMaxEvents) {
            events_.insert(std::move(event));
        }
    }
    std::set<QueueEvent> take() {
        const std::lock_guard lock(mutex_);
        return std::exchange(events_, {});
    }

private:
    std::mutex mutex_;
    std::set<QueueEvent> events_;
};

} // namespace queen::metrics
