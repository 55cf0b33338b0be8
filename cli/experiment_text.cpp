#include "cli/experiment_text.hpp"

#include "base/estimate.hpp"
#include "cli/command.hpp"
#include "cli/json_text.hpp"
#include "cli/text_table.hpp"

#include <ostream>

namespace queen::ctl {
namespace {

void print_ratios(std::ostream& out, json::Value arms, json::Value metrics) {
    const auto label = [&](std::size_t arm) {
        return (arm == 0 ? "A: " : "B: ") + printable(to_plain(arms.at(arm)["source"]));
    };
    const auto mean = [](json::Value value) {
        return value.is(json::Kind::number) ? format_number(to_double(value)) : "-";
    };
    TextTable table(
        {{"METRIC"}, {label(0), true}, {label(1), true}, {"B / A [95% INTERVAL]"}, {"BETTER"}});
    for (std::size_t i = 0; i < metrics.size(); ++i) {
        const json::Value metric = metrics.value_at(i);
        const json::Value ratio = metric["ratio"];
        const std::string unit = to_plain(metric["unit"]);
        const std::string better = to_plain(metric["better"]);
        table.add({to_plain(metric["name"]) + (unit.empty() ? "" : " (" + unit + ")"),
                   mean(metric["a"]), mean(metric["b"]),
                   ratio.is(json::Kind::object)
                       ? format_estimate({to_double(ratio["value"]), to_double(ratio["low"]),
                                          to_double(ratio["high"])})
                       : "-",
                   better.empty() ? "-" : label(better == "a" ? 0 : 1)});
    }
    table.print(out);
}

void print_prefixes(std::ostream& out, json::Value prefixes) {
    if (prefixes.size() < 2) {
        return;
    }
    TextTable table({{"CUSTOMER"},
                     {"SHARE A", true},
                     {"SHARE B", true},
                     {"LAG A (ms)", true},
                     {"LAG B (ms)", true},
                     {"P95 WAIT A (ms)", true},
                     {"P95 WAIT B (ms)", true}});
    for (std::size_t i = 0; i < prefixes.size(); ++i) {
        const json::Value row = prefixes.at(i);
        const auto share = [&](const char* arm) {
            return format_number(100 * to_double(row[arm]["share"])) + "%";
        };
        const auto time = [&](const char* arm, const char* name) {
            return row[arm][name].is(json::Kind::number) ? format_number(to_double(row[arm][name]))
                                                         : "-";
        };
        table.add({to_plain(row["prefix"]), share("a"), share("b"), time("a", "lagMs"),
                   time("b", "lagMs"), time("a", "waitP95Ms"), time("b", "waitP95Ms")});
    }
    table.print(out << "\n");
}

void print_missed(std::ostream& out, const char* title, json::Value arms, json::Value missed) {
    if (missed.size() == 0) {
        return;
    }
    TextTable table({{title}, {"TARGET"}, {"MISSED BY"}, {"LATE A", true}, {"LATE B", true}});
    for (std::size_t i = 0; i < missed.size(); ++i) {
        const json::Value row = missed.at(i);
        const auto late = [&](const char* arm) {
            return to_plain(row[arm]["late"]) + " of " + to_plain(row[arm]["jobs"]);
        };
        const bool is_a = row["arm"].string() == "a";
        const std::string arm = (is_a ? "A: " : "B: ") + to_plain(arms.at(is_a ? 0 : 1)["source"]);
        table.add({to_plain(row["customer"]), to_plain(row["target"]),
                   row["missedByBoth"].boolean() == true ? arm + " and the other" : arm, late("a"),
                   late("b")});
    }
    table.print(out << "\n");
}

} // namespace

void print_experiment(std::ostream& out, json::Value route) {
    const auto text = [](json::Value value) { return printable(to_plain(value)); };
    const json::Value experiment = route["experiment"];
    const json::Value groups = experiment["groups"];
    out << "\nExperiment on " << text(route["queue"]) << ": " << text(experiment["verdict"])
        << "\n";
    if (experiment["truncated"].boolean() == true) {
        out << "Some groups are not measured, because the experiment has too many.\n";
    }
    if (experiment["customersTruncated"].boolean() == true) {
        out << "Some customers are not judged, because the experiment has too many.\n";
    }
    if (experiment["leftOutPairs"].integer().value_or(0) > 0) {
        out << "Pairs of periods that are left out because an arm was dead: "
            << text(experiment["leftOutPairs"]) << ".\n";
    }
    if (experiment["stopped"].is(json::Kind::object)) {
        out << "Arm A has served alone since " << text(experiment["stopped"]["at"])
            << ". Correct arm B and reload, or try it again with queenctl candidates lift.\n";
    }
    bool several_tenants = false;
    for (std::size_t i = 1; i < groups.size(); ++i) {
        several_tenants |= groups.at(i)["tenant"].string() != groups.at(0)["tenant"].string();
    }
    for (std::size_t i = 0; i < groups.size(); ++i) {
        const json::Value group = groups.at(i);
        out << "\nGroup " << printable(group_label(group["group"])) << " of "
            << text(group["queue"]) << (several_tenants ? ", tenant " + text(group["tenant"]) : "")
            << ", after " << text(group["pairs"])
            << (group["pairs"].integer() == 1 ? " pair" : " pairs")
            << " of periods: " << text(group["verdict"]) << "\n";
        print_ratios(out, route["split"], group["metrics"]);
        print_missed(out, "CLEARLY WORSE FOR", route["split"], group["worseFor"]);
        print_missed(out, "MISSED, TOO LITTLE EVIDENCE", route["split"], group["undecided"]);
        if (const double more =
                to_double(group["undecidedCount"]) - static_cast<double>(group["undecided"].size());
            more > 0) {
            out << "Further missed targets: " << format_number(more) << ".\n";
        }
        print_prefixes(out, group["prefixes"]);
    }
}

} // namespace queen::ctl
