#include "broker/experiments/verdict.hpp"

#include "base/text/formatted.hpp"

#include <algorithm>
#include <cmath>
#include <set>

namespace queen::broker {
namespace {

using Outcome = ExperimentVerdict::Outcome;
using Metric = ExperimentMetric;
using Labels = std::array<std::string, 2>;

constexpr double kRisk = 0.05;

/// Which of kExperimentMetrics may decide.
using Deciding = std::array<bool, kExperimentMetrics.size()>;

/// Higher throughput is no win while customers may wait much longer for it.
std::optional<ExperimentVerdict> weigh_throughput(std::span<const Difference> differences,
                                                  const Labels& labels, const Deciding& deciding) {
    const Difference& throughput = differences[Metric::kThroughput];
    const std::size_t metric = deciding[Metric::kWait] ? Metric::kWait : Metric::kLag;
    const Difference& wait = differences[metric];
    if (!deciding[Metric::kThroughput] || !deciding.at(metric) || !throughput.better()) {
        return std::nullopt;
    }
    if (const auto trade_off = describe_trade_off(throughput, wait, labels)) {
        return ExperimentVerdict{Outcome::mixed, *trade_off};
    }
    if (metric == Metric::kWait && !wait.better() && wait.largest_ratio() > kLargestMissedRatio) {
        return ExperimentVerdict{Outcome::not_enough_data,
                                 "not enough data: " + wait.metric + " is undecided; " +
                                     labels.at(*throughput.better()) + " has " +
                                     describe_win(throughput, {})};
    }
    return std::nullopt;
}

ExperimentVerdict verdict_of(std::span<const Difference> differences, std::size_t pairs,
                             const Labels& labels, const Deciding& deciding) {
    if (pairs < kMinExperimentPairs) {
        return {Outcome::not_enough_data,
                formatted("not enough data: {} of at least {} pairs", pairs, kMinExperimentPairs)};
    }
    if (const auto verdict = weigh_throughput(differences, labels, deciding)) {
        return *verdict;
    }
    double missed = 1;
    std::string undecided; // the first metric that could still differ by much
    for (std::size_t i = 0; i < differences.size(); ++i) {
        const Difference& difference = differences[i];
        if (!deciding.at(i)) {
            continue;
        }
        if (const auto winner = difference.better()) {
            const std::string win = describe_win(difference, differences);
            // A saving in claims is no win while throughput or lag may be much worse.
            if (!undecided.empty() && i >= Metric::kFirstCost) {
                return {Outcome::not_enough_data, "not enough data: " + undecided +
                                                      " is undecided; " + labels[*winner] +
                                                      " has " + win};
            }
            return {*winner == 0 ? Outcome::a : Outcome::b, labels[*winner] + " is better: " + win};
        }
        missed = std::max(missed, difference.largest_ratio());
        if (undecided.empty() && missed > kLargestMissedRatio && i < Metric::kFirstCost) {
            undecided = difference.metric;
        }
    }
    if (missed > kLargestMissedRatio) {
        return {Outcome::not_enough_data, "not enough data: the intervals are still too wide"};
    }
    return {Outcome::no_difference,
            "no difference larger than " +
                format_number(std::max(std::ceil(100 * (missed - 1)), 1.0)) + "%"};
}

/// Names the customer for whom an arm is worst. @return "" if it is clearly worse for none
std::string describe_misses(std::span<const MissedTarget> worse, std::size_t arm,
                            const Labels& labels) {
    const auto worst = std::ranges::find(worse, arm, &MissedTarget::arm);
    if (worst == worse.end()) {
        return {};
    }
    std::set<std::string_view> customers;
    for (const MissedTarget& missed : worse) {
        if (missed.arm == arm) {
            customers.insert(missed.customer);
        }
    }
    const auto late = [&](std::size_t side) {
        return format_number(100 * worst->totals.at(side).late_share()) + "%";
    };
    const std::size_t others = customers.size() - 1;
    return labels.at(arm) + " misses " + worst->target + " for " + worst->customer + " (" +
           late(arm) + " of its jobs are late, against " + late(1 - arm) + ")" +
           (others == 0   ? ""
            : others == 1 ? ", and is worse for 1 more customer"
                          : formatted(", and is worse for {} more customers", others));
}

/// @return nothing if neither arm is clearly worse for a customer
std::optional<ExperimentVerdict> verdict_by_targets(std::span<const MissedTarget> worse,
                                                    const Difference& throughput,
                                                    const Labels& labels) {
    const std::array misses{describe_misses(worse, 0, labels), describe_misses(worse, 1, labels)};
    if (misses[0].empty() && misses[1].empty()) {
        return std::nullopt;
    }
    if (!misses[0].empty() && !misses[1].empty()) {
        return ExperimentVerdict{Outcome::mixed, "a trade-off: " + misses[0] + "; " + misses[1]};
    }
    const std::size_t loser = misses[0].empty() ? 1 : 0;
    if (throughput.better() == loser) {
        return ExperimentVerdict{Outcome::mixed, "a trade-off: " + misses.at(loser) + ", but has " +
                                                     describe_win(throughput, {})};
    }
    return ExperimentVerdict{loser == 0 ? Outcome::b : Outcome::a,
                             labels.at(1 - loser) + " is better: " + misses.at(loser)};
}

/// Names the worst target that is missed without clear evidence against an arm.
std::string describe_undecided(std::span<const MissedTarget> undecided, const Labels& labels) {
    const MissedTarget& worst = undecided.front();
    const auto late = [&](std::size_t arm) {
        const auto& [jobs, late_jobs] = worst.totals.at(arm);
        return format_number(static_cast<double>(late_jobs)) + " of " +
               format_number(static_cast<double>(jobs));
    };
    const std::size_t others = undecided.size() - 1;
    return formatted("{} {} for {} ({} jobs are late with {}, and {} with {}){}, but the "
                     "evidence is not yet enough to call an arm worse",
                     worst.by_both ? "both arms miss" : labels.at(worst.arm) + " misses",
                     worst.target, worst.customer, late(worst.arm), labels.at(worst.arm),
                     late(1 - worst.arm), labels.at(1 - worst.arm),
                     others == 0   ? ""
                     : others == 1 ? ", and 1 more target is missed"
                                   : formatted(", and {} more targets are missed", others));
}

std::string describe_overdue(const OverdueJobs& overdue) {
    return formatted("; jobs that missed their target by so long that they count for neither "
                     "arm: {}, such as those of {}",
                     format_number(static_cast<double>(overdue.jobs)), overdue.customer);
}

/// The verdict of the metrics, with what is known of the targets so far.
ExperimentVerdict with_targets(ExperimentVerdict verdict, const GroupAnalysis& group,
                               const Labels& labels) {
    if (group.undecided.empty()) {
        const bool are_met = group.totals->tally.customers() > 0 && group.totals->overdue.jobs == 0;
        verdict.text += are_met ? "; both arms meet every target" : "";
    } else if (const std::string missed = describe_undecided(group.undecided, labels);
               verdict.outcome == Outcome::not_enough_data) {
        verdict.text = "not enough data: " + missed;
    } else {
        verdict.text += "; " + missed;
    }
    return verdict;
}

bool is_backlogged(const GroupTotals& group) {
    return 2 * group.backlogged > group.pairs;
}

/// Whether the samples of a metric show the work of the arms.
bool is_comparable(std::size_t metric, const GroupTotals& group, bool has_all_brokers) {
    switch (metric) {
    case Metric::kThroughput:
        return has_all_brokers;
    case Metric::kWait: // It has no samples with a single customer, or if all are far behind.
        return 2 * group.samples[Metric::kWait].size() >= group.pairs;
    case Metric::kLag:
    case Metric::kFinish:
        return !is_backlogged(group);
    default:
        return true;
    }
}

/// What a reader needs to know about the data behind a group's verdict.
std::string caveats(const GroupTotals& group, const Criterion& criterion,
                    const Deciding& deciding) {
    const std::string& keys = criterion.keys;
    std::string text = group.overdue.jobs > 0 ? describe_overdue(group.overdue) : "";
    if (is_backlogged(group)) {
        text += "; lag is not compared, because a backlog has outlasted the periods";
    }
    if (deciding[Metric::kFinish] && group.pairs > 0 &&
        group.samples[Metric::kFinish].size() == 0) {
        text += "; finish needs acks with waitMs and durationMs";
    }
    if (!keys.empty() && group.pairs >= kMinExperimentPairs &&
        2 * group.samples[Metric::kWait].size() < group.pairs) {
        text += "; most pairs have no wait of " + keys + " in one of their arms" +
                (keys.ends_with('*') ? "" : "; a prefix must end with *");
    }
    if (group.pairs > 1) {
        for (const std::string& target : group.tally.unused(criterion.targets)) {
            text += "; no job has counted for " + target;
        }
    }
    return text;
}

/// What the groups of an experiment share.
struct Judgement {
    const Criterion& criterion;
    const Labels& labels;
    bool has_all_brokers;
    std::size_t intervals = 0, tests = 0; ///< for the Bonferroni corrections
};

GroupAnalysis analyze_group(const GroupKey& key, const GroupTotals& totals, const Judgement& all) {
    const auto& [criterion, labels, has_all_brokers, intervals, tests] = all;
    GroupAnalysis group{.key = key, .totals = &totals};
    for (MissedTarget& missed : totals.tally.missed(criterion.targets, tests)) {
        (missed.is_clear ? group.worse : group.undecided).push_back(std::move(missed));
    }
    Deciding deciding{};
    for (std::size_t i = 0; i < kExperimentMetrics.size(); ++i) {
        const Metric& metric = kExperimentMetrics.at(i);
        const PairedSamples& samples = totals.samples.at(i);
        const bool comparable = is_comparable(i, totals, has_all_brokers);
        deciding.at(i) = criterion.metric.empty() ? comparable && i != Metric::kFinish
                                                  : criterion.metric == metric.key;
        const bool has_scope = i == Metric::kWait && !criterion.keys.empty();
        group.differences.push_back(
            {std::string(metric.name) + (has_scope ? " in " + criterion.keys : ""),
             metric.higher_is_better,
             samples.size() >= kMinExperimentPairs && comparable
                 ? samples.sequential_ratio(kRisk / static_cast<double>(intervals))
                 : std::nullopt});
    }
    deciding[Metric::kWait] &= criterion.targets.empty();
    const Difference& throughput = group.differences[Metric::kThroughput];
    group.verdict =
        verdict_by_targets(group.worse, throughput, labels)
            .value_or(with_targets(verdict_of(group.differences, totals.pairs, labels, deciding),
                                   group, labels));
    group.verdict.text += caveats(totals, criterion, deciding);
    group.missed_target = describe_misses(group.worse, 1, labels);
    if (throughput.better() == 0U) {
        group.lower_throughput = labels[0] + " has " + describe_win(throughput, {});
    }
    return group;
}

/// What is known of the targets of several groups, unless an arm is clearly worse in one.
std::string describe_targets(const std::vector<GroupAnalysis>& groups, const Labels& labels) {
    const auto undecided =
        std::ranges::find_if(groups, [](const auto& group) { return !group.undecided.empty(); });
    if (std::ranges::any_of(groups, [](const auto& group) { return !group.worse.empty(); })) {
        return "";
    }
    if (undecided != groups.end()) {
        return "; in the queue " + std::get<1>(undecided->key) + ", " +
               describe_undecided(undecided->undecided, labels);
    }
    OverdueJobs overdue;
    for (const GroupAnalysis& group : groups) {
        overdue.add(group.totals->overdue);
    }
    if (overdue.jobs > 0) {
        return describe_overdue(overdue);
    }
    const auto is_judged = [](const auto& group) { return group.totals->tally.customers() > 0; };
    return std::ranges::any_of(groups, is_judged) ? "; both arms meet every target" : "";
}

ExperimentVerdict overall_verdict(const std::vector<GroupAnalysis>& groups, const Labels& labels) {
    if (groups.empty()) {
        return {Outcome::not_enough_data,
                "not enough data: no pair of periods with messages is complete yet"};
    }
    if (groups.size() == 1) {
        return groups.front().verdict;
    }
    std::string text;
    const auto report = [&](Outcome outcome, const std::string& finding) {
        const auto count = std::ranges::count_if(
            groups, [&](const GroupAnalysis& group) { return group.verdict.outcome == outcome; });
        if (count > 0) {
            const std::string part = formatted("{} for {}", finding, count);
            text += text.empty() ? formatted("{} of {} groups", part, groups.size()) : "; " + part;
        }
        return count > 0;
    };
    const bool a = report(Outcome::a, labels[0] + " is better");
    const bool b = report(Outcome::b, labels[1] + " is better");
    const bool trade_off = report(Outcome::mixed, "a trade-off");
    report(Outcome::no_difference, "no difference");
    const bool undecided = report(Outcome::not_enough_data, "not enough data");
    text += describe_targets(groups, labels);
    if (a || b || trade_off) {
        return {(a && b) || trade_off ? Outcome::mixed : a ? Outcome::a : Outcome::b, text};
    }
    return {undecided ? Outcome::not_enough_data : Outcome::no_difference, text};
}

} // namespace

std::string_view to_string(ExperimentVerdict::Outcome outcome) noexcept {
    switch (outcome) {
    case Outcome::not_enough_data:
        return "not_enough_data";
    case Outcome::no_difference:
        return "no_difference";
    case Outcome::a:
        return "a";
    case Outcome::b:
        return "b";
    case Outcome::mixed:
        return "mixed";
    }
    return "";
}

ExperimentAnalysis analyze(const ExperimentTotals& totals, const Criterion& criterion,
                           Labels sources, bool has_all_brokers) {
    if (sources[0] == sources[1]) {
        sources[0] += " (A)";
        sources[1] += " (B)";
    }
    Judgement all{.criterion = criterion, .labels = sources, .has_all_brokers = has_all_brokers};
    for (const auto& [key, group] : totals.groups) {
        all.intervals += Metric::kFinish + (group.samples[Metric::kFinish].size() > 0 ? 1 : 0);
        all.tests += group.tally.tests();
    }
    ExperimentAnalysis analysis;
    for (const auto& [key, group] : totals.groups) {
        analysis.groups.push_back(analyze_group(key, group, all));
    }
    analysis.verdict = overall_verdict(analysis.groups, sources);
    if (!has_all_brokers) {
        analysis.verdict.text +=
            "; throughput is not compared, because a live broker does not have this experiment";
    }
    return analysis;
}

} // namespace queen::broker
