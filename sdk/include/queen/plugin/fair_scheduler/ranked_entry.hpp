// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/fair_scheduler/fair_queue.hpp>
#include <queen/plugin/fair_scheduler/placements.hpp>
#include <queen/plugin/fair_scheduler/preferences.hpp>
#include <queen/plugin/fair_scheduler/reservations.hpp>
#include <queen/plugin/fair_scheduler/running_jobs.hpp>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

namespace queen::plugin::fair_scheduler {

inline Backlog sum(const Backlog& a, const Backlog& b) {
    if (a.messages == 0 || b.messages == 0) {
        return b.messages == 0 ? a : b;
    }
    return {a.messages + b.messages, std::min(a.oldest, b.oldest)};
}

/// When a partition became claimable, or is expected to.
class ReadyTime {
public:
    ReadyTime() = default;
    explicit ReadyTime(SteadyTime time) : time_(time) {}

    SteadyTime time() const { return time_; }
    /// Replaces whatever was expected before.
    void expect_at(SteadyTime time) { time_ = time; }
    void no_later_than(SteadyTime time) { time_ = std::min(time_, time); }
    void no_earlier_than(SteadyTime time) { time_ = std::max(time_, time); }

private:
    SteadyTime time_;
};

/// What the parts of a RankedState know about one partition.
struct RankedEntry {
    enum class State { added, ready, detached, blocked, resting };
    using Account = FairQueue<RankedEntry>::Account;
    /// By ready_time(). It holds its keys, because a search would otherwise touch many entries.
    using ByWait = std::map<std::pair<SteadyTime, std::uint64_t>, RankedEntry*>;

    /// A lease can end on another broker, so it is rechecked after 1, 2, 4 and then every 8 s.
    static constexpr Nanoseconds kLeaseRecheck = std::chrono::seconds(1);
    /// That backoff starts here if a claim is empty although messages are pending. A guess.
    static constexpr Nanoseconds kEmptyRecheck = std::chrono::milliseconds(100);

    std::string name;
    Uuid id;
    Account* account = nullptr;
    Reservations<RankedEntry>::Consumer* consumer = nullptr; ///< while it is reserved
    std::optional<ByWait::iterator> unlimited_place;
    std::optional<Placements<RankedEntry>::Place> placement;   ///< while it is placed
    std::optional<Preferences<RankedEntry>::Place> preference; ///< likewise
    State state = State::added;
    Backlog backlog; ///< without `batch`
    Backlog batch;   ///< leased through this source
    RunningJobs running;

    int claims = 0;             ///< the pops that have it on offer
    bool shareable = false;     ///< with further pops
    std::uint64_t reserved = 0; ///< the messages that those pops are expected to take
    std::uint64_t marked = 0;   ///< all messages that marks have reported
    std::uint64_t priority_reports = 0;

    std::uint64_t next_turn = 0; ///< rises with each delivered message
    std::uint64_t turn = 0;      ///< among equal ranks; zero if they take no turns
    double rank = 0;
    std::int32_t waiting_priority = 0;
    int level = 0; ///< in the FairQueue; kept while it is claimed
    ReadyTime ready;
    /// The end of its lease or of its retry's back-off, which a claim cannot tell apart.
    SteadyTime held_until = SteadyTime::min();
    SteadyTime not_before = SteadyTime::min();
    std::uint64_t sequence = 0; ///< orders entries with the same due()
    SteadyTime marked_at = SteadyTime::min();
    SteadyTime settled_at = SteadyTime::min();
    std::optional<SteadyTime> stalled_at; ///< since when its cursor has stayed locked
    int misses = 0;                       ///< consecutive claims that delivered nothing
    bool leased = false;                  ///< as far as this source knows
    bool released = false;                ///< a lease ended during the claim
    bool strayed = false;                 ///< its lease is with a worker that it does not prefer
    bool uncounted = false;  ///< since its last claim, a mark or a scan has stated no number
    bool unverified = false; ///< only another claim can show that the partition is empty
    bool in_flight = false;  ///< counted by its account

    auto key() const {
        return std::tuple(-waiting_priority, rank, turn, backlog.oldest, std::string_view(name));
    }
    /// The messages that further pops could take, within the key's limit.
    std::uint64_t unreserved() const {
        return std::max(std::min(backlog.messages, running.room()), reserved) - reserved;
    }
    void reserve(std::uint64_t messages) {
        reserved += messages;
        account->jobs.reserved += messages;
    }
    void unreserve(std::uint64_t messages) {
        reserved -= messages;
        account->jobs.reserved -= messages;
    }
    /// Whether it keeps its share of the slots although its cursor stays locked.
    bool is_stalled(SteadyTime now) const {
        return stalled_at && now - *stalled_at < std::chrono::seconds(2); // a slow commit; a guess
    }
    bool can_be_offered() const { return claims == 0 || (shareable && unreserved() > 0); }
    SteadyTime due() const { return std::max(ready.time(), not_before); }
    ByWait::key_type ready_time() const { return {due(), sequence}; }
    const Account* metered() const { return account->throttle.limits_rate() ? account : nullptr; }
};

struct ByReadyTime {
    bool operator()(const RankedEntry* a, const RankedEntry* b) const {
        return a->ready_time() < b->ready_time();
    }
};

} // namespace queen::plugin::fair_scheduler
