#pragma once
#include "base/clock.hpp"
#include "base/estimate.hpp"

#include <queen/plugin/candidates.hpp>

#include <array>
#include <map>
#include <mutex>
#include <string>
#include <tuple>
#include <vector>

namespace queen::broker {

/// A split in which two sources take turns to serve all pops, and its measurements.
///
/// Time is divided into pairs of periods, and each arm gets one period of a pair. The order depends
/// only on the route and the wall clock, so all brokers choose the same arm. The start of a period
/// is discarded, because the arm inherits stale candidates and the other arm's backlog.
///
/// Invariant: the groups' `arms` hold the work of the pair `pair_` only.
/// Locks: `mutex_` is a leaf.
/// @thread any
class Experiment {
public:
    /// Bounds the memory and the size of a report. A guess.
    static constexpr std::size_t kMaxGroups = 100;
    /// The further prefixes of a group count together, as "*".
    static constexpr std::size_t kMaxPrefixes = 32;

    struct Metric {
        std::string_view key, name, unit;
        bool higher_is_better;
    };
    /// In the order in which they decide a verdict.
    static constexpr std::array<Metric, 4> kMetrics{{
        {"throughput", "throughput", "msg/s", true},
        {"lag", "mean delivery lag", "ms", false},
        {"claimTime", "claim time per message", "ms", false},
        {"calls", "claims and probes per message", "", false},
    }};

    /// The cost and the yield of one or more database calls.
    struct Work {
        double messages = 0;
        double lag_seconds = 0; ///< summed over the messages
        double claim_seconds = 0;
        double calls = 0;
    };
    /// What one prefix of partition names received.
    struct PrefixWork {
        std::string_view prefix;
        double messages, lag_seconds;
    };
    /// For each prefix and arm, over all measured time.
    using Prefixes = std::map<std::string, std::array<Work, 2>, std::less<>>;
    using Samples = std::array<PairedSamples, kMetrics.size()>;
    struct GroupSamples {
        std::string tenant, queue, group;
        Samples samples;
        Prefixes prefixes{};
        /// The pairs in which the messages of both arms had waited for longer than a period. Such
        /// lag is not the work of either arm, and leaves out the messages that still wait.
        std::size_t backlogged = 0;
    };
    struct Results {
        std::vector<GroupSamples> groups; ///< sorted by name
        bool truncated = false;           ///< a group was left out because of kMaxGroups
        std::string deciding{}; ///< the key of the only metric that decides; empty for all
    };

    /// @param route seeds the order of the arms
    /// @param deciding see Results
    Experiment(std::string_view route, Nanoseconds period, WallTime start,
               std::string deciding = {});

    const std::string& deciding() const noexcept { return deciding_; }
    Nanoseconds period() const noexcept { return period_; }
    /// The time at the start of each period that is not measured.
    Nanoseconds discarded() const noexcept { return period_ / 3; }
    WallTime start() const noexcept { return start_; }
    /// @return 0 for arm a, 1 for arm b
    std::size_t arm_at(WallTime time) const noexcept;

    /// Counts work that `arm` finished at `time`, if that is in the measured part of its period.
    void record(const plugin::Scope& scope, std::size_t arm, const Work& work, WallTime time,
                std::span<const PrefixWork> prefixes = {});
    /// The samples of the pairs that have ended.
    Results results(WallTime now);

private:
    struct Group {
        bool whole_pair = false; ///< the group was known when the current pair began
        std::array<Work, 2> arms{};
        Samples samples{};
        Prefixes prefixes{};
        std::size_t backlogged = 0;
    };
    using Key = std::tuple<std::string, std::string, std::string>; ///< tenant, queue, group
    using KeyView = std::tuple<std::string_view, std::string_view, std::string_view>;
    struct KeyOrder {
        using is_transparent = void;
        bool operator()(const KeyView& a, const KeyView& b) const { return a < b; }
    };

    std::int64_t pair_at(WallTime time) const noexcept;
    void advance(std::int64_t pair);
    void add_samples(Group& group) const;

    const std::uint64_t seed_;
    const Nanoseconds period_;
    const WallTime start_;
    const std::string deciding_;

    std::mutex mutex_;
    std::int64_t pair_;
    std::map<Key, Group, KeyOrder> groups_;
    bool truncated_ = false;
};

} // namespace queen::broker
