#include "app/experiment_report.hpp"

#include "base/text/text.hpp"
#include "broker/candidates/experiment_guard.hpp"
#include "broker/candidates/experiment_verdict.hpp"

namespace queen::app {
namespace {

using broker::Experiment;
using Seconds = std::chrono::duration<double>;

constexpr std::array kArms{"a", "b"};

void write_verdict(json::Writer& writer, const broker::ExperimentVerdict& verdict) {
    writer.key("outcome").string(to_string(verdict.outcome)).key("verdict").string(verdict.text);
}

void write_metric(json::Writer& writer, const Experiment::Metric& metric,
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

void write_customers(json::Writer& writer, const Experiment::Customers& customers) {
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

void write_worse(json::Writer& writer, std::span<const broker::MissedTarget> worse) {
    writer.begin_array();
    for (const broker::MissedTarget& missed : worse) {
        writer.begin_object().key("customer").string(missed.customer);
        writer.key("target").string(missed.target).key("arm").string(kArms.at(missed.arm));
        for (const std::size_t arm : {0U, 1U}) {
            writer.key(kArms[arm]).begin_object().key("jobs").integer(missed.totals.at(arm).jobs);
            writer.key("late").integer(missed.totals.at(arm).late);
            writer.key("lostPairs").integer(missed.lost.at(arm)).end_object();
        }
        writer.end_object();
    }
    writer.end_array();
}

/// A stop decides the verdict, because other brokers, and this one before a restart, have found it.
void write_stop(json::Writer& writer, const broker::ExperimentStop& stop) {
    using Outcome = broker::ExperimentVerdict::Outcome;
    write_verdict(writer, {stop.mixed ? Outcome::mixed : Outcome::a, broker::describe(stop)});
    writer.key("stopped").begin_object().key("at").string(format_micros(stop.at));
    writer.key("tenant").string(stop.tenant).key("queue").string(stop.queue);
    writer.key("reason").string(stop.reason).end_object();
}

void write_targets(json::Writer& writer, const Experiment::Results& results) {
    writer.key("targets").begin_array();
    for (const settings::WaitTarget& target : results.criterion.targets) {
        writer.string(target.text);
    }
    writer.end_array().key("guard").boolean(results.criterion.guard);
    writer.key("customersTruncated").boolean(results.customers_truncated);
}

void write_group(json::Writer& writer, const Experiment::GroupSamples& group,
                 const broker::GroupAnalysis& analysis) {
    writer.begin_object().key("tenant").string(group.tenant);
    writer.key("queue").string(group.queue).key("group").string(group.group);
    writer.key("pairs").integer(static_cast<std::int64_t>(group.samples.front().size()));
    write_verdict(writer, analysis.verdict);
    writer.key("metrics").begin_object();
    for (std::size_t i = 0; i < Experiment::kMetrics.size(); ++i) {
        write_metric(writer, Experiment::kMetrics[i], group.samples[i], analysis.differences[i]);
    }
    write_customers(writer.end_object().key("prefixes"), group.customers);
    writer.key("judgedCustomers").integer(static_cast<std::int64_t>(group.judged));
    write_worse(writer.key("worseFor"), group.worse);
    writer.end_object();
}

} // namespace

void write_experiment(json::Writer& writer, Experiment& experiment,
                      const std::array<std::string, 2>& sources, WallTime now) {
    const Experiment::Results results = experiment.results(now);
    const broker::ExperimentAnalysis analysis = broker::analyze(results, sources);
    writer.begin_object().key("startedAt").string(format_micros(experiment.start()));
    writer.key("periodSeconds").number(Seconds(experiment.period()).count());
    writer.key("discardedSeconds").number(Seconds(experiment.discarded()).count());
    writer.key("serving").string(kArms[experiment.arm_at(now)]);
    if (const broker::ExperimentStop* stop = experiment.stop()) {
        write_stop(writer, *stop);
    } else {
        write_verdict(writer, analysis.verdict);
        writer.key("stopped").null();
    }
    write_targets(writer, results);
    writer.key("leftOutPairs").integer(results.left_out_pairs);
    writer.key("truncated").boolean(results.truncated).key("groups").begin_array();
    for (std::size_t i = 0; i < results.groups.size(); ++i) {
        write_group(writer, results.groups[i], analysis.groups[i]);
    }
    writer.end_array().end_object();
}

} // namespace queen::app
