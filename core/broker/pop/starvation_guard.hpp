// The delivery guarantee: finds partitions that a candidate source keeps waiting.
//
// Twice per limit, the guard asks the database for the claimable partitions of every group that is
// polling. A partition that two audits in a row return, with no delivery in between, is overdue,
// and the group's pops claim it without the source. A source may withhold it for a limited time.
#pragma once
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/claims/claim_result.hpp"
#include "broker/long_polling/parking.hpp"

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

namespace queen::store {
class Database;
}

namespace queen::broker {

/// Asks for the claimable partitions of a group, among one page and the recently written ones.
struct AuditQuery {
    std::string tenant, queue, group;
    Uuid after{}; ///< the end of the previous page; zero for the first
};

struct AuditPage {
    std::size_t position; ///< of the query, from 1
    Uuid end;             ///< zero on the last page
    std::vector<std::string> claimable;
    std::vector<std::int64_t> fingerprints; ///< each changes with every delivery from its partition
};

/// What the audits have found for one group of one queue.
/// @thread any
class GroupWatch {
public:
    /// CandidateSource::withheld_until() for this group.
    using WithheldUntil = std::function<SteadyTime(std::string_view partition)>;

    struct Overdue {
        std::string name;
        std::int64_t fingerprint;
        bool withheld = false; ///< the source states a future time for it
    };
    /// What overdue partitions get.
    enum class Turn {
        every_pop, ///< while the source has no candidates
        every_other_pop,
        one_start_in_eight ///< in a queue with keys or limits, whose starts the source divides
    };

    /// @param interval between two audits
    GroupWatch(AuditQuery query, Nanoseconds interval, Nanoseconds withhold_limit)
        : interval_(interval), withhold_limit_(withhold_limit), query_(std::move(query)) {}

    /// Removes and returns up to `count` overdue partitions, if it is their turn.
    ///
    /// A withheld partition is overdue only one interval after the time that the source states, or
    /// once it has waited for the withhold limit while the source delivered nothing. If that time
    /// is in the future, only one pop for each limit gets such partitions. `withheld` is called
    /// with no lock held.
    std::vector<Overdue> take_overdue(std::size_t count, Turn turn, const Clock& clock,
                                      const WithheldUntil& withheld);
    /// Reports a claim of the group. Those of `overdue` that it has not reached keep their turn.
    void note_claim(const ClaimResult& result, std::vector<Overdue> overdue);
    /// Whether the source has recently reported nothing while a partition was overdue. Pops then
    /// check its reports against the database.
    bool source_distrusted() const noexcept { return distrusted_audits_.load() > 0; }
    /// A source that gave the latest poll nothing counts as idle, whatever it reports.
    void note_selection(bool useful) noexcept {
        found_nothing_.store(!useful, std::memory_order_relaxed);
        if (!useful) {
            audits_since_failure_.store(0, std::memory_order_relaxed);
        }
    }
    /// Whether it has given a poll nothing while the overdue partitions were already waiting.
    bool source_failed_recently() const noexcept { return audits_since_failure_.load() < kQuiet; }
    bool source_found_nothing() const noexcept { return found_nothing_.load(); }
    /// Notes that the source's own candidates have delivered messages.
    void note_delivery(SteadyTime now) noexcept {
        quiet_audits_.store(0, std::memory_order_relaxed);
        delivered_at_.store(now, std::memory_order_relaxed);
        is_stuck_.store(false, std::memory_order_relaxed);
    }
    /// Whether they have done so within the last two intervals.
    bool source_delivers() const noexcept { return quiet_audits_.load() < kQuiet; }
    /// Notes the delivery of an overdue partition that the source should have offered.
    void note_overlooked() noexcept { is_stuck_ = !source_delivers(); }
    /// Whether only the guard delivers. That lasts until the source's own candidates do again.
    bool source_is_stuck() const noexcept { return is_stuck_; }

private:
    friend class StarvationGuard;
    struct Withheld {
        SteadyTime since;
        bool seen = true; ///< during the current pass over the pages
    };
    static constexpr int kQuiet = 2;

    /// @return whether a partition is overdue
    bool record(AuditPage page);
    /// Whether the source may keep the partition waiting. Requires `mutex_`.
    bool excused(const Overdue& partition, SteadyTime until, SteadyTime now);

    const Nanoseconds interval_;
    const Nanoseconds withhold_limit_;

    // Only one audit runs at a time, so these need no lock.
    AuditQuery query_;
    std::unordered_map<std::int64_t, int> waited_; ///< audits in a row that returned a fingerprint
    bool page_seen_ = false;                       ///< each page is audited twice

    bool polled_ = true; ///< since the previous audit; guarded by StarvationGuard::mutex_
    SteadyTime audited_at_{};
    std::atomic<int> distrusted_audits_{0};
    std::atomic<bool> found_nothing_{false};
    std::atomic<int> quiet_audits_{kQuiet}, audits_since_failure_{kQuiet};
    std::atomic<bool> is_stuck_{false};
    std::atomic<SteadyTime> delivered_at_{SteadyTime::min()};

    std::mutex mutex_;
    std::vector<Overdue> overdue_;                        ///< the longest wait last
    std::unordered_map<std::int64_t, Withheld> withheld_; ///< by fingerprint
    std::unordered_set<std::string> served_;              ///< by the source, since the last audit
    std::size_t owed_starts_ = 0; ///< to the source, before the next overdue partition
    SteadyTime next_release_ = SteadyTime::min(); ///< of withheld partitions
    bool sources_turn_ = false;
};

/// Must outlive the tasks that it has given to the ticker and the database.
/// Locks: `mutex_` is a leaf.
/// @thread any
class StarvationGuard {
public:
    using Warn = std::function<void(const std::string&)>;

    /// Why a pop has received partitions that its source had not offered.
    enum class Cause { source_idle, source_busy, withhold_limit };

    /// @param limit zero turns the guard off
    StarvationGuard(store::Database& database, Parking& parking, Workers& workers, Ticker& ticker,
                    const Clock& clock, Nanoseconds limit, Nanoseconds withhold_limit, Warn warn);

    /// The group is audited while the result is held, and once more. Null if the guard is off.
    std::shared_ptr<GroupWatch> watch(const std::string& tenant, const std::string& queue,
                                      const std::string& group);
    /// Reports that a pop has delivered overdue partitions. Logs once per source and audit.
    void served(GroupWatch& watch, const std::string& source, Cause cause);

private:
    using Watches = std::vector<std::shared_ptr<GroupWatch>>;

    Task<> audit_while_watched();
    /// Drops the groups that have left. The loop must end if none remains.
    Watches polling_groups();
    Task<Result<void>> audit(Watches groups);

    store::Database& database_;
    Parking& parking_;
    Workers& workers_;
    Ticker& ticker_;
    const Clock& clock_;
    const Nanoseconds interval_;
    const Nanoseconds withhold_limit_;
    const Warn warn_;

    std::mutex mutex_;
    std::unordered_map<std::string, std::shared_ptr<GroupWatch>> watches_;
    std::map<std::string, SteadyTime> next_warning_; ///< by source
    bool auditing_ = false;
};

} // namespace queen::broker
