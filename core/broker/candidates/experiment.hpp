#pragma once
#include "base/clock.hpp"
#include "base/estimate.hpp"
#include "broker/candidates/target_tally.hpp"
#include "model/customers.hpp"
#include "settings/wait_targets.hpp"

#include <queen/plugin/candidates.hpp>

#include <array>
#include <atomic>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <tuple>
#include <vector>

namespace queen::broker {

/// What decides an experiment.
struct Criterion {
    std::string metric{}; ///< the key of the only metric that decides; empty for all
    std::string keys{};   ///< the wait counts only for these; see matches_key(). Empty for all.
    std::vector<settings::WaitTarget> targets{}; ///< judge each customer, in place of the wait
    bool guard = false;                          ///< see ExperimentGuard

    friend bool operator==(const Criterion&, const Criterion&) = default;
};

/// Why the guard has returned a route to arm a.
struct ExperimentStop {
    std::string source;        ///< of arm b
    std::string tenant, queue; ///< where the harm was found; no queue if it concerns all
    std::string reason;        ///< may name a customer of that queue
    bool mixed = false;        ///< arm a was also worse in some way
    WallTime at{};
};

/// A split in which two sources take turns to serve all pops, and its measurements.
///
/// Time is divided into pairs of periods, and each arm gets one period of a pair. The order depends
/// only on the route and the wall clock, so all brokers choose the same arm. The start of a period
/// is discarded, because the arm inherits stale candidates and the other arm's backlog.
///
/// A job's wait counts for the period in which it was stored, up to the end of that period. A job
/// that one arm keeps waiting is therefore not charged to the arm that delivers it.
///
/// With a guard, arm a serves alone and nothing is measured before resume() and after halt().
///
/// Invariant: the groups' `arms` hold the work of the pair `pair_` only.
/// Locks: `mutex_` is a leaf.
/// @thread any
class Experiment {
public:
    /// Bounds the memory and the size of a report. A guess.
    static constexpr std::size_t kMaxGroups = 100;
    /// The further customers of a group count together, as "*".
    static constexpr std::size_t kMaxCustomers = 50;
    /// The customers that are judged by targets, in all groups together.
    static constexpr std::size_t kMaxJudgedCustomers = 10'000;

    struct Metric {
        std::string_view key, name, unit;
        bool higher_is_better;
    };
    /// In the order in which they decide a verdict. The last decides only if the route names it.
    static constexpr std::array<Metric, 6> kMetrics{{
        {"throughput", "throughput", "msg/s", true},
        {"wait", kTypicalWait, "ms", false},
        {"lag", "mean delivery lag", "ms", false},
        {"claimTime", "claim time per message", "ms", false},
        {"calls", "claims and probes per message", "", false},
        {"finish", "mean time to finish", "ms", false},
    }};

    static constexpr std::size_t kThroughput = 0, kWait = 1, kLag = 2, kFirstCost = 3, kFinish = 5;

    /// The cost and the yield of one or more database calls.
    struct Work {
        double messages = 0;
        double lag_seconds = 0; ///< summed over the messages
        double claim_seconds = 0;
        double calls = 0;
        double finished = 0, finish_seconds = 0; ///< see FinishedJobs
    };
    /// The messages of one claim.
    struct Deliveries {
        struct Part {
            std::string_view partition;
            std::uint32_t messages;
            WallTime stored_at;
            std::int32_t priority = 0;
            bool redelivered = false;
        };
        bool keyed, unordered;
        std::vector<Part> parts;
    };
    /// What a customer received from one arm, over all measured time.
    struct Received {
        double messages = 0, lag_seconds = 0;
        Waits waits{};
    };
    using Customers = std::map<std::string, std::array<Received, 2>, std::less<>>;
    using Samples = std::array<PairedSamples, kMetrics.size()>;
    struct GroupSamples {
        std::string tenant, queue, group;
        Samples samples;
        Customers customers{};
        /// The pairs in which the messages of both arms had waited for longer than a period. Such
        /// lag is not the work of either arm, and leaves out the messages that still wait.
        std::size_t backlogged = 0;
        std::size_t judged = 0;            ///< the customers with a target and a counted job
        std::vector<MissedTarget> worse{}; ///< the worst first
        std::vector<std::string> unused_targets{}; ///< for which no job has counted
    };
    struct Results {
        std::vector<GroupSamples> groups; ///< sorted by name
        bool truncated = false;           ///< a group was left out because of kMaxGroups
        Criterion criterion{};
        bool customers_truncated = false; ///< one was left out because of kMaxJudgedCustomers
        std::int64_t left_out_pairs = 0;  ///< see leave_out()
    };

    /// @param route seeds the order of the arms, and identifies a stop
    Experiment(std::string_view route, Nanoseconds period, WallTime start,
               Criterion criterion = {});

    const std::string& route() const noexcept { return route_; }
    const Criterion& criterion() const noexcept { return criterion_; }
    Nanoseconds period() const noexcept { return period_; }
    /// The time at the start of each period that is not measured.
    Nanoseconds discarded() const noexcept { return period_ / 3; }
    WallTime start() const noexcept { return start_; }
    /// @return 0 for arm a, 1 for arm b
    std::size_t arm_at(WallTime time) const noexcept;

    /// Lets the arms take turns, once the guard has found that no stop is stored.
    void resume() noexcept;
    /// Ends the experiment for good, and freezes its results. @thread one at a time
    void halt(ExperimentStop stop);
    bool is_running() const noexcept { return state_ == State::running; }
    /// @return null unless it was halted
    const ExperimentStop* stop() const noexcept {
        return state_ == State::halted ? &stop_ : nullptr;
    }

    /// Counts work that `arm` finished at `time`, if that is in the measured part of its period.
    void record(const plugin::Scope& scope, std::size_t arm, const Work& work, WallTime time,
                const Deliveries& deliveries = {});
    /// Takes no samples from the pair of `time`, because the process of an arm is dead.
    void leave_out(WallTime time);
    /// The samples of the pairs that have ended.
    Results results(WallTime now);

private:
    enum class State { unchecked, running, halted };

    struct Group {
        bool whole_pair = false; ///< the group was known when the current pair began
        std::array<Work, 2> arms{};
        Samples samples{};
        CustomerNames names{};
        Customers customers{};
        /// By pair and arm. A pair stays open during the next, which delivers the jobs that it
        /// left.
        std::map<std::int64_t, std::array<CustomerWaits, 2>> waits{};
        std::size_t backlogged = 0;
        TargetTally tally{};
    };
    using Key = std::tuple<std::string, std::string, std::string>; ///< tenant, queue, group
    using KeyView = std::tuple<std::string_view, std::string_view, std::string_view>;
    struct KeyOrder {
        using is_transparent = void;
        bool operator()(const KeyView& a, const KeyView& b) const { return a < b; }
    };

    std::int64_t pair_at(WallTime time) const noexcept;
    void advance(std::int64_t pair);
    bool is_measured(WallTime time) const noexcept;
    void add_wait(Group& group, const std::string& customer, const Deliveries::Part& part,
                  WallTime now) const;
    void count_for_targets(Group& group, const std::string& customer, const Deliveries::Part& part,
                           WallTime now);
    bool admits(const Group& group, const std::string& customer);
    void add_samples(Group& group) const;
    void add_wait_samples(Group& group) const;

    const std::string route_;
    const std::uint64_t seed_;
    const Nanoseconds period_;
    const WallTime start_;
    const Criterion criterion_;
    std::atomic<State> state_;
    ExperimentStop stop_; ///< constant once `state_` is halted

    std::mutex mutex_;
    std::int64_t pair_;
    std::map<Key, Group, KeyOrder> groups_;
    bool truncated_ = false;
    bool customers_truncated_ = false;
    std::set<std::int64_t> left_out_; ///< of the pairs that are still open
    std::int64_t left_out_pairs_ = 0;
};

} // namespace queen::broker
