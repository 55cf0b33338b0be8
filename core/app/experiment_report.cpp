#include "app/experiment_report.hpp"

#include "base/text/text.hpp"
#include "broker/experiments/experiment.hpp"
#include "broker/experiments/guard.hpp"

#include <ranges>

namespace queen::app {
namespace {

using broker::kExperimentMetrics;
using Seconds = std::chrono::duration<double>;

constexpr std::array kArms{"a", "b"};
/// In a backlog, thousands of customers can miss their target.
constexpr std::size_t kMaxUndecided = 100;

void write_verdict(json::Writer& writer, const broker::ExperimentVerdict& verdict) {
    writer.key("outcome").string(to_string(verdict.outcome)).key("verdict").string(verdict.text);
}

void write_metric(json::Writer& writer, const broker::ExperimentMetric& metric,
                  const PairedSamples& samples, const Difference& difference) {
    writer.key(metric.key).begin_object();
    writer.key("name").string(difference.metric).key("unit").string(metric.unit);
    for (const std::size_t arm : {0U, 1U}) {
        writer.key(kArms[arm]);
        samples.size() > 0 ? writer.number(samples.mean(arm)) : writer.null();
    }
    writer.key("ratio");
    if (const auto& ratio = difference.ratio) {
        writer.begin_object().key("value").number(ratio->value);
        writer.key("low").number(ratio->low).key("high").number(ratio->high).end_object();
    } else {
        writer.null();
    }
    const auto better = difference.better();
    writer.key("better");
    better ? writer.string(kArms[*better]) : writer.null();
    writer.end_object();
}

void write_customers(json::Writer& writer, const broker::ListedCustomers& customers) {
    std::array<double, 2> totals{};
    for (const auto& [prefix, arms] : customers) {
        totals = {totals[0] + arms[0].messages, totals[1] + arms[1].messages};
    }
    writer.begin_array();
    for (const auto& [prefix, arms] : customers) {
        writer.begin_object().key("prefix").string(prefix);
        for (const std::size_t arm : {0U, 1U}) {
            const double messages = arms[arm].messages;
            writer.key(kArms[arm]).begin_object();
            writer.key("share").number(messages / std::max(totals[arm], 1.0)).key("lagMs");
            messages > 0 ? writer.number(1e3 * arms[arm].lag_seconds / messages) : writer.null();
            const Waits& waits = arms[arm].waits;
            writer.key("waitP95Ms");
            waits.count() > 0 ? writer.number(waits.milliseconds(0.95)) : writer.null();
            writer.end_object();
        }
        writer.end_object();
    }
    writer.end_array();
}

void write_missed(json::Writer& writer, std::span<const broker::MissedTarget> targets) {
    writer.begin_array();
    for (const broker::MissedTarget& missed : targets) {
        writer.begin_object().key("customer").string(missed.customer);
        writer.key("target").string(missed.target).key("arm").string(kArms.at(missed.arm));
        writer.key("missedByBoth").boolean(missed.by_both);
        for (const std::size_t arm : {0U, 1U}) {
            writer.key(kArms[arm]).begin_object().key("jobs").integer(missed.totals.at(arm).jobs);
            writer.key("late").integer(missed.totals.at(arm).late);
            writer.key("lostPairs").integer(missed.lost.at(arm)).end_object();
        }
        writer.end_object();
    }
    writer.end_array();
}

void write_targets(json::Writer& writer, const broker::Criterion& criterion) {
    writer.key("targets").begin_array();
    for (const settings::WaitTarget& target : criterion.targets) {
        writer.string(target.text);
    }
    writer.end_array().key("guard").boolean(criterion.guard);
}

void write_group(json::Writer& writer, const broker::GroupAnalysis& group) {
    const auto& [tenant, queue, name] = group.key;
    const broker::GroupTotals& totals = *group.totals;
    writer.begin_object().key("tenant").string(tenant);
    writer.key("queue").string(queue).key("group").string(name);
    writer.key("pairs").integer(static_cast<std::int64_t>(totals.pairs));
    write_verdict(writer, group.verdict);
    writer.key("metrics").begin_object();
    for (const auto& [metric, samples, difference] :
         std::views::zip(kExperimentMetrics, totals.samples, group.differences)) {
        write_metric(writer, metric, samples, difference);
    }
    write_customers(writer.end_object().key("prefixes"), totals.customers);
    writer.key("judgedCustomers").integer(static_cast<std::int64_t>(totals.tally.customers()));
    write_missed(writer.key("worseFor"), group.worse);
    write_missed(writer.key("undecided"), group.undecided | std::views::take(kMaxUndecided));
    writer.key("undecidedCount").integer(std::ssize(group.undecided)).end_object();
}

} // namespace

void write_stop(json::Writer& writer, const broker::SplitStop& split) {
    const auto stop = split.get();
    if (!stop) {
        writer.null();
        return;
    }
    writer.begin_object().key("id").string(split.id()).key("at").string(format_micros(stop->at));
    writer.key("tenant").string(stop->tenant).key("queue").string(stop->queue);
    writer.key("reason").string(stop->reason).end_object();
}

void write_experiment(json::Writer& writer, const broker::Sources::Route& route) {
    using Outcome = broker::ExperimentVerdict::Outcome;
    const broker::Experiment& experiment = *route.a->experiment;
    const auto& [schedule, criterion] = experiment.design();
    const broker::Experiment::State state = experiment.state();
    broker::ExperimentAnalysis analysis = broker::analyze(
        *state.totals, criterion, {route.a->name, route.b->name}, state.has_all_brokers);
    if (!state.start) {
        analysis.verdict.text = "not enough data: the database has not responded yet";
    }
    const WallTime now = experiment.now();
    writer.begin_object().key("startedAt").string(format_micros(state.start.value_or(now)));
    writer.key("periodSeconds").number(Seconds(schedule.period()).count());
    writer.key("discardedSeconds").number(Seconds(schedule.discarded()).count());
    writer.key("serving").string(kArms.at(route.a->is_compared() ? schedule.arm_at(now) : 0));
    // A stop decides the verdict, because it may come from an earlier experiment with this arm.
    const auto stop = route.a->stop->get();
    write_verdict(writer, stop
                              ? broker::ExperimentVerdict{stop->mixed ? Outcome::mixed : Outcome::a,
                                                          describe(*stop, route.b->name)}
                              : analysis.verdict);
    write_stop(writer.key("stopped"), *route.a->stop);
    write_targets(writer, criterion);
    const broker::Omissions& omissions = state.totals->omissions;
    writer.key("customersTruncated").boolean(omissions.customers);
    writer.key("leftOutPairs").integer(omissions.pairs);
    writer.key("truncated").boolean(omissions.groups).key("groups").begin_array();
    for (const broker::GroupAnalysis& group : analysis.groups) {
        write_group(writer, group);
    }
    writer.end_array().end_object();
}

} // namespace queen::app
