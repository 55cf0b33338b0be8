#include "ab/analysis.hpp"

#include "model/customers.hpp"
#include "settings/values.hpp"

#include <algorithm>
#include <cmath>

namespace queen::bench::ab {
namespace {

constexpr double kIdleTargetPercent = 2;
/// Above this share of the CPUs for other processes, a report warns. A guess.
constexpr double kBusyMachinePercent = 10;
constexpr const char* kBusy = "; but the machine was busy, so repeat the run";

bool was_busy(const Case& test) {
    return test.load && test.load->others_percent > kBusyMachinePercent;
}

double cpu(const Round& round) {
    return round.broker_cpu + round.postgres_cpu;
}

double median_prefix_p99(const Round& round) {
    std::vector<double> all;
    for (const auto& [key, part] : round.parts) {
        all.push_back(part.p99_ms);
    }
    std::ranges::sort(all);
    return all.empty() ? 0 : all[(all.size() - 1) / 2];
}

bool has_customers(const Case& test) {
    return test.replay && test.replay->has_customers;
}

std::vector<Metric> metrics_of(const Case& test) {
    using R = const Round&;
    if (test.idle()) {
        const std::string unit = "% of a core";
        return {
            {"cpu", "CPU use", unit, [](R r) { return 100 * cpu(r) / r.seconds; }},
            {"broker", "broker CPU", unit, [](R r) { return 100 * r.broker_cpu / r.seconds; }},
            {"postgres", "PostgreSQL CPU", unit,
             [](R r) { return 100 * r.postgres_cpu / r.seconds; }},
            {"statements", "statements per second", "",
             [](R r) { return r.statements / r.seconds; }},
        };
    }
    const std::string latency =
        test.workload.noisy_partitions > 0 ? " latency of other customers" : " delivery latency";
    std::vector<Metric> metrics{
        {"throughput", "throughput", "msg/s", [](R r) { return r.messages / r.traffic_seconds; },
         true},
        {"cpu", "CPU per message", "ms", [](R r) { return 1000 * cpu(r) / r.messages; }},
        {"p50", "p50" + latency, "ms", [](R r) { return r.p50_ms; }},
        {"p99", "p99" + latency, "ms", [](R r) { return r.p99_ms; }},
        {"statements", "statements per message", "", [](R r) { return r.statements / r.messages; }},
        {"scans", "scans per message", "", [](R r) { return r.scans / r.messages; }},
        {"handovers", "changes of consumer", "% of batches", [](R r) { return r.handovers; }},
    };
    if (test.probed) {
        metrics.push_back(
            {"empty-poll", "CPU per empty poll", "ms", [](R r) { return r.empty_poll_ms; }});
        metrics.push_back(
            {"highest-rate", "highest rate", "msg/s", [](R r) { return r.highest_rate; }, true});
    }
    if (has_customers(test)) {
        metrics.push_back(
            {"prefix-p99", "p99 latency of the median prefix", "ms", median_prefix_p99});
        metrics.push_back(
            {"wait", std::string(kTypicalWait), "ms", [](R r) { return r.typical_wait_ms; }});
    }
    return metrics;
}

Row compare(const Case& test, const Metric& metric) {
    Row row{.metric = metric};
    std::array<std::vector<double>, 2> samples;
    for (const std::size_t side : {0U, 1U}) {
        if (const Outcome& outcome = test.outcomes[side]; outcome.completed()) {
            std::ranges::transform(outcome.rounds, std::back_inserter(samples[side]), metric.of);
            row.sides[side] = estimate_mean(samples[side]);
        }
    }
    if (row.sides[0] && row.sides[1]) {
        PairedSamples pairs;
        for (std::size_t round = 0; round < samples[0].size(); ++round) {
            pairs.add(samples[0][round], samples[1][round]);
        }
        row.ratio = pairs.ratio();
        row.better = row.difference().better();
    }
    return row;
}

Row row_of(const Case& test, std::string_view key) {
    const std::vector<Metric> metrics = metrics_of(test);
    return compare(test, *std::ranges::find(metrics, key, &Metric::key));
}

/// The user or the kind of workload determines the metric. Choosing whichever happens to differ
/// would often declare a winner by chance.
Row deciding_row(const Case& test) {
    if (!test.deciding.empty()) {
        return row_of(test, test.deciding);
    }
    if (has_customers(test)) {
        const Row throughput = row_of(test, "throughput");
        const Row wait = row_of(test, "wait");
        return throughput.better && !wait.better ? throughput : wait;
    }
    if (test.idle()) {
        return row_of(test, "cpu");
    }
    if (test.workload.noisy_partitions > 0) {
        return row_of(test, "p99");
    }
    // At a fixed rate, throughput differs only if one side falls behind.
    const Row throughput = row_of(test, "throughput");
    return test.closed_loop() || throughput.better ? throughput : row_of(test, "cpu");
}

std::string count(std::int64_t value) {
    return format_number(static_cast<double>(value));
}

/// The part of a side's note that says that it did not keep up with a fixed rate; or empty.
std::string missed_rate(const Case& test, std::size_t side) {
    constexpr double kSustained = 0.95;
    if (test.idle() || test.replay) {
        return "";
    }
    const auto rate = row_of(test, "throughput").sides[side];
    return rate && rate->value < kSustained * static_cast<double>(test.workload.rate)
               ? "; missed the offered rate of " + count(test.workload.rate) +
                     " msg/s, so its CPU and latency are those of an overload (lower it with --set "
                     "rate=N)"
               : "";
}

std::string format_options(const std::map<std::string, std::string>& options) {
    std::string text;
    for (const auto& [name, value] : options) {
        text.append(text.empty() ? "" : ", ").append(name).append(": ").append(value);
    }
    return "{" + text + "}";
}

} // namespace

std::vector<Row> rows_of(const Case& test) {
    std::vector<Row> rows;
    for (const Metric& metric : metrics_of(test)) {
        rows.push_back(compare(test, metric));
    }
    return rows;
}

std::vector<std::string> metric_keys(const Case& test) {
    std::vector<std::string> keys;
    std::ranges::transform(metrics_of(test), std::back_inserter(keys), &Metric::key);
    return keys;
}

Verdict verdict_of(const Experiment& experiment, const Case& test) {
    const auto winner = [&](std::size_t side, const std::string& reason) {
        return Verdict{side, experiment.sides[side].label + " is better: " + reason};
    };
    const auto& [a, b] = test.outcomes;
    if (!a.completed() && !b.completed()) {
        return {.text = "no result: neither side completed"};
    }
    // Other processes can slow either side down, but they cannot make it fail.
    if (was_busy(test) && a.status != Status::failed && b.status != Status::failed) {
        return {.text = "undecided: the machine was busy, so repeat the run", .undecided = true};
    }
    if (!a.completed() || !b.completed()) {
        const std::size_t loser = a.completed() ? 1 : 0;
        const bool slow = test.outcomes[loser].status == Status::too_slow;
        return winner(1 - loser,
                      experiment.sides[loser].label + (slow ? " was too slow" : " failed"));
    }
    if (test.replay && !test.replay->missing_evidence.empty()) {
        return {.text = "no winner: " + test.replay->missing_evidence};
    }
    const Row row = deciding_row(test);
    if (test.replay && test.deciding.empty()) {
        if (const auto trade_off =
                describe_trade_off(row_of(test, "throughput").difference(),
                                   row_of(test, has_customers(test) ? "wait" : "p99").difference(),
                                   {experiment.sides[0].label, experiment.sides[1].label})) {
            return {.text = *trade_off};
        }
    }
    if (!row.better && row.difference().largest_ratio() > kLargestMissedRatio) {
        return {.text = "undecided: the interval of " + row.metric.name +
                        " is too wide, so run more rounds",
                .undecided = true};
    }
    if (!row.better) {
        return {.text = "no difference in " + row.metric.name};
    }
    std::vector<Difference> all;
    std::ranges::transform(rows_of(test), std::back_inserter(all), &Row::difference);
    return winner(*row.better, describe_win(row.difference(), all));
}

std::string overall_verdict(const Experiment& experiment) {
    std::vector<Verdict> verdicts;
    std::int64_t no_result = 0;
    bool busy = false;
    for (const Series& series : experiment.series) {
        for (const Case& test : series.cases) {
            verdicts.push_back(verdict_of(experiment, test));
            busy = busy || was_busy(test);
            no_result += std::ranges::none_of(test.outcomes, &Outcome::completed);
        }
    }
    if (verdicts.size() == 1) {
        return verdicts.front().text;
    }
    const auto won_by = [&](std::optional<std::size_t> side) {
        return std::ranges::count(verdicts, side, &Verdict::better);
    };
    std::string text;
    const auto add = [&](const std::string& finding, std::int64_t cases) {
        if (cases > 0) {
            const std::string part = finding + " in " + count(cases);
            text +=
                text.empty() ? part + " of " + count(std::ssize(verdicts)) + " cases" : "; " + part;
        }
    };
    add(experiment.sides[0].label + " is better", won_by(0));
    add(experiment.sides[1].label + " is better", won_by(1));
    const auto undecided = std::ranges::count_if(verdicts, &Verdict::undecided);
    add("no difference", won_by(std::nullopt) - no_result - undecided);
    add("undecided", undecided);
    add("no result", no_result);
    return busy ? text + kBusy : text;
}

std::vector<std::string> notes_on(const Experiment& experiment, const Case& test) {
    std::vector<std::string> notes;
    for (const std::size_t side : {0U, 1U}) {
        const Outcome& outcome = test.outcomes[side];
        std::string note = outcome.completed() ? "reseeds measured: " + count(outcome.reseeds)
                                               : to_string(outcome.status) + ": " + outcome.reason;
        if (outcome.completed() && !outcome.warm) {
            note += "; still reseeding after the warm-up (raise --grace)";
        }
        note += missed_rate(test, side);
        if (outcome.verified > 0) {
            note += "; deliveries verified: " + count(outcome.verified);
        }
        if (outcome.failed_requests > 0) {
            note += "; failed requests: " + count(outcome.failed_requests);
        }
        for (const auto& [kind, times] : outcome.contract_violations) {
            note += "; contract violations (" + kind + "): " + format_number(times);
        }
        notes.push_back(experiment.sides[side].label + ": " + note);
    }
    if (const auto& [a, b] = experiment.sides; a.loaded.is_isolated != b.loaded.is_isolated) {
        notes.push_back("only " + (a.loaded.is_isolated ? a : b).label +
                        " is isolated, which costs some CPU time; --isolate a,b isolates both");
    }
    if (test.replay) {
        for (const std::string& line : test.replay->assumptions) {
            notes.push_back("assumed: " + line);
        }
        const Workload& clients = test.workload;
        notes.push_back(
            "clients: " +
            format_options({{"producers", std::to_string(clients.producers)},
                            {"consumers", std::to_string(clients.consumers)},
                            {"pop_batch", std::to_string(clients.pop_batch)},
                            {"pop_partitions", std::to_string(clients.pop_partitions)},
                            {"poll_interval", settings::format_duration(clients.poll_interval)},
                            {"work_time", settings::format_duration(clients.work_time)}}));
    }
    if (test.load) {
        notes.push_back("machine: load average " + format_number(test.load->average) +
                        " before the first round; other processes used " +
                        format_number(std::round(test.load->others_percent)) + "% of the CPUs" +
                        (was_busy(test) ? ", so repeat the run on an idle machine" : ""));
    }
    return notes;
}

std::vector<std::array<std::string, 2>> setup_of(const Side& side) {
    const Loaded& loaded = side.loaded;
    return {{"plugin", loaded.id + " " + loaded.version + ", " + loaded.path +
                           (loaded.is_isolated ? ", isolated" : "")},
            {"options", format_options(loaded.options)},
            {"broker",
             "queend " + loaded.broker_version +
                 (loaded.broker_options.empty() ? ", default settings"
                                                : ", " + format_options(loaded.broker_options))}};
}

std::vector<Scaling> scaling_of(const Experiment& experiment, const Series& series) {
    const Case& smallest = series.cases.front();
    const Case& largest = series.cases.back();
    std::vector<Scaling> results;
    for (const std::size_t side : {0U, 1U}) {
        const auto from = row_of(smallest, "cpu").sides[side];
        const auto to = row_of(largest, "cpu").sides[side];
        const std::string& label = experiment.sides[side].label;
        if (to && largest.idle()) {
            const double broker = row_of(largest, "broker").sides[side].value_or(*to).value;
            const double ratio = broker / kIdleTargetPercent;
            results.push_back({side, ratio,
                               label + ": " + count(largest.size()) + " idle consumers use " +
                                   format_number(broker) + "% of a core in the broker, " +
                                   format_number(ratio) + "× the hot-list target (" +
                                   format_number(kIdleTargetPercent) + "% for 5,000), and " +
                                   format_number(to->value) + "% with PostgreSQL"});
        } else if (to && from && from->value > 0 && series.cases.size() > 1) {
            const double ratio = to->value / from->value;
            results.push_back({side, ratio,
                               label + ": CPU per message at " + count(largest.size()) +
                                   " partitions is " + format_number(ratio) + "× that at " +
                                   count(smallest.size()) +
                                   " (hot-list target: at most 1.2× from 1,000 to 1,000,000)"});
        }
    }
    return results;
}

std::vector<std::vector<std::string>> table_of(const Experiment& experiment, const Case& test) {
    const auto& sides = experiment.sides;
    std::vector<std::vector<std::string>> table{
        {"metric", sides[0].label, sides[1].label, "B / A", "better"}};
    for (const Row& row : rows_of(test)) {
        const auto cell = [&](std::size_t side) {
            return row.sides[side] ? format_estimate(*row.sides[side])
                                   : to_string(test.outcomes[side].status);
        };
        table.push_back({row.metric.title(), cell(0), cell(1),
                         row.ratio ? format_estimate(*row.ratio) : "-",
                         row.better ? sides[*row.better].label : "-"});
    }
    return table;
}

std::string title_of(const Series& series, const Case& test) {
    return series.axis.empty() ? test.workload.name : count(test.size()) + " " + series.axis;
}

std::string to_string(Status status) {
    switch (status) {
    case Status::completed:
        return "completed";
    case Status::too_slow:
        return "too slow";
    case Status::failed:
        break;
    }
    return "failed";
}

} // namespace queen::bench::ab
