// plugins/timers - delivers scheduled messages when they are due. The timers are stored only in the
// database, and the sweepers of all brokers work on the same table. That is safe because claiming
// and firing are transactions. The sweeper decides when to poll, how many timers to claim and how
// to handle failures.
//
// A cycle starts with a probe, which counts the due timers. Up to `parallelism` lanes then each
// claim and fire one batch at a time:
//
//   asleep --tick--> probe --nothing due--> asleep
//                      |
//                      v        a lane repeats until a claim returns nothing, the cycle's row
//                    claim <-+  limit is reached, or half of the lease has elapsed
//                      |     |
//                      v     |
//                    fire ---+-- whole batch done --> release
//                      | permanent error: retry one segment at a time
//                      v permanent error of a single segment
//                    fail --attempts exhausted--> dead_letter
//
// tick() starts a cycle and answered() advances it. The last lane to finish ends the cycle and
// requests the next tick. scheduled() brings that tick forward and records the timer's due time.
// That time is reset at the start of a cycle, before the probe is sent. The probe sees every timer
// that committed earlier, and later ones are remembered for the end of the cycle. With a later
// reset, a timer scheduled during the probe could be late by a whole sleep.
//
// An idle sweeper that is notified of a due timer skips the probe, and claims at once. The next
// cycle always probes, so the metrics of a backlog stay current.
//
// A database outage only causes a delay: the claimed timers are requeued, and no attempt is
// counted. A permanent error counts an attempt for the timers of the segment that caused it, and
// for no others. A lock held on a destination delays only that destination and counts no attempt.
// Once a batch has met kMostLocks such locks in one tenant, that tenant's other segments are
// requeued too.
//
// If a result never arrives, or handling it throws (for example when memory runs out), a tick
// abandons the cycle. Late results are ignored, and any batch that they carry is released.
#pragma once
#include <queen/plugin/timers.hpp>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <random>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace queen::timers {

struct Options {
    bool enabled = true; ///< if false, another broker must fire the timers
    Nanoseconds min_sleep = std::chrono::milliseconds(5);
    Nanoseconds max_sleep = std::chrono::seconds(1);
    Nanoseconds idle_max_sleep = std::chrono::seconds(1); ///< no less than max_sleep
    std::uint32_t idle_after = 5;                         ///< idle cycles before the sleep grows
    Nanoseconds empty_claim_min = std::chrono::milliseconds(25);
    Nanoseconds empty_claim_max = std::chrono::milliseconds(200);
    Nanoseconds lease = std::chrono::seconds(30);
    std::uint32_t batch = 1000;      ///< limit on timers per claim
    std::uint32_t cycle_rows = 5000; ///< limit on timers per cycle, over all lanes
    std::uint32_t due_cap = 2000;
    std::uint64_t fire_bytes = std::uint64_t{8}
                               << 20; ///< Limit per transaction. A single segment may exceed it.
    std::int32_t attempts = 5;
    std::uint32_t parallelism = 1; ///< lanes, 1 to 8
    bool isolate = true;
    std::uint32_t tenant_rows = 50; ///< timers per tenant in a claim, when tenants compete
    Nanoseconds backoff_min = std::chrono::seconds(1);
    Nanoseconds backoff_max = std::chrono::seconds(60);
    Nanoseconds transient_backoff = std::chrono::seconds(1);
    std::uint64_t seed = 1; ///< seed for the random sleeps
};

/// A state machine without threads of its own. It runs inside the host's calls.
///
/// Invariant: one cycle runs at a time, and each lane has at most one call outstanding. A batch is
/// released exactly once, by the lane that claimed it, even after stop().
/// Locks: `mutex_` is a leaf, and is not held while calling the host or logging. Calls are queued
/// under the lock, and one thread at a time runs the queue. A result that is delivered during a
/// call therefore causes no nested calls.
class Sweeper final : public plugin::TimerDriver {
public:
    using Log = std::function<void(plugin::LogLevel, std::string_view)>;
    Sweeper(Options options, const Clock& clock, plugin::TimerHost& host, Log log);

    /// Waits until no other thread is calling the host. @thread main, or inside a call to the host
    void stop() override;
    /// Costs one atomic load if an earlier due time is already known. @thread worker
    void scheduled(SteadyTime earliest) override;
    void answered(plugin::TimerCall call, const plugin::TimerAnswer& answer) override;
    SteadyTime tick(SteadyTime now) override;
    void stats(plugin::Stats& out) override;

    /// A call with no result after this time is considered lost. It exceeds the broker's default
    /// timeouts for a pooled connection and a statement together. If the result still arrives, its
    /// batch is released. A guess.
    static constexpr Nanoseconds kLostAfter = std::chrono::minutes(2);
    static constexpr int kMostLocks = 3; ///< lock waits per tenant and batch; a guess

private:
    using Segments = std::vector<std::uint32_t>; ///< indices of segments in a batch
    struct Segment {
        std::size_t tenant = 0; ///< index among the tenants of the batch
        std::uint32_t rows = 0;
        std::int32_t attempts = 0;
        std::uint64_t bytes = 0;
    };
    enum class Step { over, claiming, firing, failing, filing };
    struct Lane {
        Step step = Step::over;
        plugin::TimerCall call = 0;
        std::uint32_t asked = 0; ///< timers requested by the running claim
        SteadyTime claimed_at{}; ///< when the claim was sent
        plugin::TimerBatch batch = 0;
        std::vector<Segment> segments;
        std::deque<Segments> groups;      ///< not yet fired; one transaction per group
        Segments firing;                  ///< the group that is being fired
        bool got_on = false;              ///< a group was fired, or has failed for good
        std::map<std::size_t, int> locks; ///< lock conflicts of this batch, by tenant
    };
    enum class End { nothing_due, worked, nothing_claimed, paused, transient, refused, stopping };
    struct Cycle {
        SteadyTime began{};
        SteadyTime probed{}; ///< when the probe returned
        Nanoseconds next_in = Nanoseconds::max();
        std::uint32_t rows_left = 0;
        std::uint64_t due = 0; ///< the cycle ends once it has claimed this many timers
        std::uint64_t claimed = 0;
        std::uint32_t tenants = 0; ///< tenants in the last claim; 0 before the first
        std::size_t lanes = 0;     ///< active lanes
        End end = End::worked;
        bool skipped_probe = false; ///< it began with a claim
        bool cut = false;           ///< the cycle is ending early, so lanes start no new work
        bool complained_permanent = false, complained_config = false;
    };
    struct Action {
        std::function<bool(plugin::TimerHost&)> run;
        plugin::TimerCall call = 0; ///< 0 if the action is not a database call
    };

    // The functions below require mutex_.
    void begin_cycle(SteadyTime now);
    void take(plugin::TimerCall call, const plugin::TimerAnswer& answer);
    void give_up();
    void probe();
    void probed(const plugin::TimerAnswer& answer);
    void start_lane();
    void claim(Lane& lane);
    void claimed(Lane& lane, const plugin::TimerAnswer& answer);
    void group(Lane& lane);
    void fire_next(Lane& lane);
    void fired(Lane& lane, const plugin::TimerAnswer& answer);
    void count_results(const Lane& lane, const plugin::TimerAnswer& answer);
    bool isolate(Lane& lane);
    static std::uint32_t give_up_on_tenant(Lane& lane);
    void hand_back(Lane& lane, Nanoseconds backoff, std::string_view why);
    void fail(Lane& lane, Segments segments, Nanoseconds backoff, std::string_view why,
              bool counted);
    void failed(Lane& lane, const plugin::TimerAnswer& answer);
    void filed(Lane& lane, const plugin::TimerAnswer& answer);
    void release(Lane& lane);
    void end_lane(Lane& lane);
    void end_cycle(End end);
    void cut_cycle(End end);
    static End end_after(plugin::TimerOutcome failure); ///< how a failure ends the cycle
    bool half_a_lease_since(SteadyTime start) const;
    Nanoseconds sleep_after(End end);
    void count_failure(plugin::TimerOutcome outcome);
    void complain(plugin::TimerOutcome outcome, std::string_view what, std::string_view error);
    void say(plugin::LogLevel level, std::string line);
    plugin::TimerCall ask(std::function<bool(plugin::TimerHost&, plugin::TimerCall)> call);
    void ask_for_tick(); ///< requests a tick at wake_
    void refused(plugin::TimerCall call);
    Nanoseconds backoff_after(std::int32_t attempts) const;

    /// Runs the queued actions, unless that is already in progress. Unlocks around each action.
    void make_calls(std::unique_lock<std::mutex>& lock);
    void calls_made();

    const Options options_;
    const Clock& clock_;
    plugin::TimerHost& host_;
    const Log log_;

    /// The earliest due time of the timers scheduled since the last cycle began; max() if none.
    std::atomic<SteadyTime::rep> earliest_;

    std::mutex mutex_;
    std::deque<Action> actions_;
    bool calling_ = false;
    std::thread::id caller_;
    std::condition_variable called_; ///< signalled when calling_ becomes false
    bool stopped_ = false;
    bool running_ = false;  ///< a cycle is running
    bool was_idle_ = false; ///< the last cycle ended with a probe that found nothing due
    bool broken_ = false;   ///< an exception interrupted the cycle, which must be abandoned
    SteadyTime heard_{};    ///< when the cycle began or last received a result
    SteadyTime wake_ = SteadyTime::min();
    SteadyTime not_before_ = SteadyTime::min(); ///< scheduled() cannot move wake_ before this
    Cycle cycle_;
    std::vector<Lane> lanes_;
    plugin::TimerCall probe_ = 0; ///< the outstanding probe; 0 if none
    plugin::TimerCall last_call_ = 0;
    std::uint32_t idle_cycles_ = 0;
    std::int32_t refusals_ = 0; ///< consecutive cycles that ended with a permanent error
    bool outage_ = false;       ///< a transient database error was logged and has not cleared
    SteadyTime contended_at_ = SteadyTime::min(); ///< time of the last lock conflict
    std::minstd_rand random_;

    struct Counts {
        std::uint64_t cycles = 0, rows = 0, fired = 0, duplicate = 0, stale = 0;
        std::uint64_t transient = 0, permanent = 0, config = 0, contended = 0, given_up = 0;
        std::uint64_t dead_letters = 0, poisoned = 0, isolations = 0, handed_back = 0;
        std::uint64_t empty_claims = 0, pulled = 0, unknown_answers = 0;
        std::uint64_t due = 0;
        bool due_capped = false;
        Nanoseconds late{0}, cycle_took{0}, sleep{0};
    } counts_;
};

} // namespace queen::timers
