#pragma once
#include "broker/experiments/counts.hpp"
#include "broker/experiments/design.hpp"
#include "broker/experiments/totals.hpp"

#include <queen/plugin/candidates.hpp>

#include <atomic>
#include <memory>
#include <mutex>

namespace queen::broker {

/// One broker's part in a split whose two sources take turns to serve all pops. It counts this
/// broker's work, and keeps the last known totals of all brokers.
///
/// A job's wait counts for the period in which it was stored, up to the end of that period. A job
/// that one arm keeps waiting is therefore not charged to the arm that delivers it.
///
/// All times are those of the database's clock.
/// Locks: `mutex_` is a leaf.
/// @thread any
class Experiment {
public:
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
    /// What all brokers share.
    struct State {
        std::optional<WallTime> start{}; ///< Nothing is counted until it is known.
        std::int64_t judged_pair = -1;   ///< the last one in `totals`
        std::shared_ptr<const ExperimentTotals> totals = std::make_shared<ExperimentTotals>();
        bool has_all_brokers = true; ///< every live broker takes part
    };

    /// @param id the same on all brokers that have this route and these sources
    Experiment(std::string id, Design design) : id_(std::move(id)), design_(std::move(design)) {}

    const std::string& id() const noexcept { return id_; }
    const Design& design() const noexcept { return design_; }

    WallTime now() const noexcept { return SystemClock::wall() + clock_offset_.load(); }
    /// Corrects now() by as little as one reading of the database's clock requires.
    /// @param asked, answered by the system's clock
    void set_clock(WallTime database, WallTime asked, WallTime answered) noexcept;

    /// Counts work that `arm` finished at `time`, if that is in the measured part of its period.
    void record(const plugin::Scope& scope, std::size_t arm, const ArmWork& work, WallTime time,
                const Deliveries& deliveries = {});
    /// Leaves out the pair of `time`, because the process of an arm is dead.
    void leave_out(WallTime time);
    /// Removes what was counted since the last call.
    CountsByPair take_counts();

    State state() const;
    /// Another `start` discards the counts.
    void set_state(State state);

private:
    struct Group {
        CustomerNames names{};
        std::int64_t last_claim = 0;         ///< its pair
        const GroupTotals* totals = nullptr; ///< in `state_`
    };
    using GroupEntry = ByGroup<Group>::value_type;

    GroupEntry* find_group(const GroupKeyView& key, bool may_add);
    PairCounts& counts_of(std::int64_t pair);
    GroupCounts& counts_of(std::int64_t pair, const GroupEntry& group);
    void add_wait(const GroupEntry& group, const std::string& customer,
                  const Deliveries::Part& part, WallTime now);
    void count_for_targets(const GroupEntry& group, const std::string& customer,
                           const Deliveries::Part& part, WallTime now);

    const std::string id_;
    const Design design_;
    std::atomic<WallTime::duration> clock_offset_{};

    mutable std::mutex mutex_;
    State state_;
    ByGroup<Group> groups_; ///< those of the totals, and those that have claimed since
    CountsByPair counts_;
    std::map<std::int64_t, std::size_t> judged_customers_; ///< their number in each of `counts_`
};

} // namespace queen::broker
