#pragma once
#include "base/estimate.hpp"
#include "broker/experiments/counts.hpp"
#include "broker/experiments/design.hpp"
#include "broker/experiments/target_tally.hpp"

namespace queen::broker {

struct ExperimentMetric {
    std::string_view key, name, unit;
    bool higher_is_better;

    static constexpr std::size_t kThroughput = 0, kWait = 1, kLag = 2, kFirstCost = 3, kFinish = 5;
};
/// In the order in which they decide a verdict. The last decides only if the route names it.
inline constexpr std::array<ExperimentMetric, 6> kExperimentMetrics{{
    {"throughput", "throughput", "msg/s", true},
    {"wait", kTypicalWait, "ms", false},
    {"lag", "mean delivery lag", "ms", false},
    {"claimTime", "claim time per message", "ms", false},
    {"calls", "claims and probes per message", "", false},
    {"finish", "mean time to finish", "ms", false},
}};

/// The sums of one group over all judged pairs. Their size does not grow with time.
struct GroupTotals {
    bool has_claimed = false; ///< The pair of the first claim is incomplete, and gives no samples.
    std::size_t pairs = 0;
    /// The pairs in which the messages of both arms had waited for longer than a period. Such lag
    /// is not the work of either arm, and leaves out the messages that still wait.
    std::size_t backlogged = 0;
    std::array<PairedSamples, kExperimentMetrics.size()> samples{};
    CustomerNames names{};
    ListedCustomers customers{};
    TargetTally tally{};
    OverdueJobs overdue{};

    auto fields(this auto& self) {
        return std::tie(self.has_claimed, self.pairs, self.backlogged, self.samples, self.names,
                        self.customers, self.tally, self.overdue);
    }
};

/// What the totals of an experiment leave out.
struct Omissions {
    bool groups = false;    ///< because of kMaxExperimentGroups
    bool customers = false; ///< because of kMaxJudgedCustomers
    std::int64_t pairs = 0; ///< see PairCounts::is_left_out

    auto fields(this auto& self) { return std::tie(self.groups, self.customers, self.pairs); }
};

/// The running totals of an experiment over all brokers. The lists of fields are a stored format.
struct ExperimentTotals {
    ByGroup<GroupTotals> groups{};
    Omissions omissions{};

    /// Judges the next pair.
    /// @param has_all_brokers otherwise an arm may have moved pops to a broker that does not count
    /// them, so the throughput is left out
    void add(PairCounts pair, const Design& design, bool has_all_brokers = true);
};

} // namespace queen::broker
