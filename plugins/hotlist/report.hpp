// plugins/hotlist/report.hpp - reports the hot-list's metrics and writes its log lines.
#pragma once
#include "figures.hpp"
#include "hotlist.hpp"
#include "queue_map.hpp"

#include <queen/plugin/candidates.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace queen::hotlist {

/// Locks: none. No lock is held while a line is logged.
class Report {
public:
    /// Interval between log summaries. A summary is skipped if there was no activity.
    static constexpr Nanoseconds kSummaryEvery = std::chrono::seconds(30);
    /// A warning is logged at this many consecutive failed reseeds, and then at each power of two.
    static constexpr std::uint32_t kFirstWarning = 3;

    /// Approximate number of rings that one stats() call searches for the oldest ready slot. The
    /// next call continues with the following rings. A ring costs about a microsecond.
    static constexpr std::size_t kRingsLookedAt = 1024;

    Report(Counters& counters, const Totals& totals, const Log& log)
        : counters_(counters), totals_(totals), log_(log) {}

    /// @thread any
    void count(plugin::VerdictKind kind);
    /// Logs a trace line. Call it only for traced queues. @thread any
    void breadcrumb(std::string_view what, const QueueFacts& queue, std::string_view group,
                    std::size_t count, std::string_view partition);
    /// @thread any
    void walk_failed(const Ring& ring, std::uint32_t failures);
    /// @thread ticker
    bool summary_due(SteadyTime now);
    void summary(SteadyTime now, const QueueMap& queues, std::size_t top);
    /// @thread any
    void stats(plugin::Stats& out, const QueueMap& queues, const ReadyAges& ages, SteadyTime now);

private:
    std::uint64_t walks() const;
    std::uint64_t activity() const;

    Counters& counters_;
    const Totals& totals_;
    std::atomic<std::size_t> look_from_{0};
    const Log& log_;
    // Used only by the ticker thread.
    SteadyTime last_summary_{};
    std::uint64_t last_activity_ = 0, last_walks_ = 0, last_rows_ = 0;
};

} // namespace queen::hotlist
