#include "broker/candidates/experiment_verdict.hpp"

#include <algorithm>
#include <cmath>
#include <set>

namespace queen::broker {
namespace {

using Outcome = ExperimentVerdict::Outcome;
using Labels = std::array<std::string, 2>;

constexpr double kRisk = 0.05;

/// Which of Experiment::kMetrics may decide.
using Deciding = std::array<bool, Experiment::kMetrics.size()>;

/// Higher throughput is no win while customers may wait much longer for it.
std::optional<ExperimentVerdict> weigh_throughput(std::span<const Difference> differences,
                                                  const Labels& labels, const Deciding& deciding) {
    const Difference& throughput = differences[Experiment::kThroughput];
    const std::size_t metric = deciding[Experiment::kWait] ? Experiment::kWait : Experiment::kLag;
    const Difference& wait = differences[metric];
    if (!deciding[Experiment::kThroughput] || !deciding.at(metric) || !throughput.better()) {
        return std::nullopt;
    }
    if (const auto trade_off = describe_trade_off(throughput, wait, labels)) {
        return ExperimentVerdict{Outcome::mixed, *trade_off};
    }
    if (metric == Experiment::kWait && !wait.better() &&
        wait.largest_ratio() > kLargestMissedRatio) {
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
        return {Outcome::not_enough_data, "not enough data: " + std::to_string(pairs) +
                                              " of at least " +
                                              std::to_string(kMinExperimentPairs) + " pairs"};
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
            if (!undecided.empty() && i >= Experiment::kFirstCost) {
                return {Outcome::not_enough_data, "not enough data: " + undecided +
                                                      " is undecided; " + labels[*winner] +
                                                      " has " + win};
            }
            return {*winner == 0 ? Outcome::a : Outcome::b, labels[*winner] + " is better: " + win};
        }
        missed = std::max(missed, difference.largest_ratio());
        if (undecided.empty() && missed > kLargestMissedRatio && i < Experiment::kFirstCost) {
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
                          : ", and is worse for " + std::to_string(others) + " more customers");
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

/// What a reader needs to know about the data behind a group's verdict.
std::string caveats(const Experiment::GroupSamples& group, const Criterion& criterion,
                    bool backlogged, const Deciding& deciding) {
    const std::size_t pairs = group.samples.front().size();
    const std::string& keys = criterion.keys;
    std::string text;
    if (backlogged) {
        text += "; lag is not compared, because a backlog has outlasted the periods";
    }
    if (deciding[Experiment::kFinish] && pairs > 0 &&
        group.samples[Experiment::kFinish].size() == 0) {
        text += "; finish needs acks with waitMs and durationMs";
    }
    if (!keys.empty() && pairs >= kMinExperimentPairs &&
        2 * group.samples[Experiment::kWait].size() < pairs) {
        text += "; most pairs have no wait of " + keys + " in one of their arms" +
                (keys.ends_with('*') ? "" : "; a prefix must end with *");
    }
    for (const std::string& target :
         pairs > 1 ? group.unused_targets : std::vector<std::string>()) {
        text += "; no job has counted for " + target;
    }
    return text;
}

ExperimentVerdict overall_verdict(const std::vector<GroupAnalysis>& groups, const Labels& labels) {
    if (groups.empty()) {
        return {Outcome::not_enough_data, "not enough data: no group has received a message"};
    }
    if (groups.size() == 1) {
        return groups.front().verdict;
    }
    std::string text;
    const auto report = [&](Outcome outcome, const std::string& finding) {
        const auto count = std::ranges::count_if(
            groups, [&](const GroupAnalysis& group) { return group.verdict.outcome == outcome; });
        if (count > 0) {
            const std::string part = finding + " for " + std::to_string(count);
            text += text.empty() ? part + " of " + std::to_string(groups.size()) + " groups"
                                 : "; " + part;
        }
        return count > 0;
    };
    const bool a = report(Outcome::a, labels[0] + " is better");
    const bool b = report(Outcome::b, labels[1] + " is better");
    const bool trade_off = report(Outcome::mixed, "a trade-off");
    report(Outcome::no_difference, "no difference");
    const bool undecided = report(Outcome::not_enough_data, "not enough data");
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

ExperimentAnalysis analyze(const Experiment::Results& results, Labels sources) {
    if (sources[0] == sources[1]) {
        sources[0] += " (A)";
        sources[1] += " (B)";
    }
    const std::string& only_metric = results.criterion.metric;
    const std::string& keys = results.criterion.keys;
    ExperimentAnalysis analysis;
    std::size_t intervals = 0;
    for (const Experiment::GroupSamples& group : results.groups) {
        intervals += Experiment::kFinish + (group.samples[Experiment::kFinish].size() > 0 ? 1 : 0);
    }
    for (const Experiment::GroupSamples& group : results.groups) {
        const double risk = kRisk / static_cast<double>(intervals); // the Bonferroni correction
        const bool backlogged = 2 * group.backlogged > group.samples.front().size();
        std::vector<Difference> differences;
        Deciding deciding{};
        for (std::size_t i = 0; i < Experiment::kMetrics.size(); ++i) {
            const Experiment::Metric& metric = Experiment::kMetrics[i];
            const PairedSamples& samples = group.samples[i];
            // The wait has no samples with a single customer, or if all are far behind.
            const bool comparable =
                i == Experiment::kLag || i == Experiment::kFinish
                    ? !backlogged
                    : i != Experiment::kWait || 2 * samples.size() >= group.samples.front().size();
            deciding.at(i) = only_metric.empty() ? comparable && i != Experiment::kFinish
                                                 : only_metric == metric.key;
            const std::string scope = i == Experiment::kWait && !keys.empty() ? " in " + keys : "";
            differences.push_back({std::string(metric.name) + scope, metric.higher_is_better,
                                   samples.size() >= kMinExperimentPairs && comparable
                                       ? samples.sequential_ratio(risk)
                                       : std::nullopt});
        }
        deciding[Experiment::kWait] &= results.criterion.targets.empty();
        const Difference throughput = differences[Experiment::kThroughput];
        ExperimentVerdict verdict =
            verdict_by_targets(group.worse, throughput, sources)
                .value_or(verdict_of(differences, group.samples.front().size(), sources, deciding));
        verdict.text += caveats(group, results.criterion, backlogged, deciding);
        analysis.groups.push_back(
            {std::move(differences), std::move(verdict), describe_misses(group.worse, 1, sources),
             throughput.better() == 0U ? sources[0] + " has " + describe_win(throughput, {}) : ""});
    }
    analysis.verdict = overall_verdict(analysis.groups, sources);
    return analysis;
}

} // namespace queen::broker
