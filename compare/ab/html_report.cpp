#include "ab/analysis.hpp"
#include "ab/charts.hpp"
#include "ab/prefixes.hpp"
#include "ab/report.hpp"
#include "settings/values.hpp"

#include <sstream>

namespace queen::bench::ab {
namespace {

using namespace reports;

constexpr std::string_view kMethod =
    "Each side has its own broker and PostgreSQL server, and the traffic alternates between them. "
    "CPU time and statements include background work. Values are means over the rounds; brackets "
    "and thin lines show 95% confidence intervals. A side is better if the interval of B / A "
    "excludes 1 and the difference is at least 5%. Lower is better, except for throughput.";

void write_series(std::ostream& out, const Experiment& experiment, const Series& series) {
    const Workload& workload = series.cases.front().workload;
    out << element("h2", workload.name);
    if (series.cases.size() > 1) { // a bar chart has the description in its title
        out << element("p", workload.description);
    }
    for (const Scaling& scaling : scaling_of(experiment, series)) {
        out << element("p", scaling.text);
    }
    write_charts(out, charts_of(experiment, series));
    for (const Case& test : series.cases) {
        if (series.cases.size() > 1) {
            out << element("h3", title_of(series, test));
        }
        write_table(out, table_of(experiment, test));
        if (const auto prefixes = prefix_table(experiment, test); !prefixes.empty()) {
            out << element("h3", "By group and customer");
            write_table(out, prefixes);
            out << element("p", "A share is that of the deliveries while the producers ran.",
                           "note");
        }
        for (const std::string& note : notes_on(experiment, test)) {
            out << element("p", note, "note");
        }
    }
}

} // namespace

std::string html_report(const Experiment& experiment) {
    const auto& [a, b] = experiment.sides;
    const std::string title = a.label + " vs. " + b.label;
    std::ostringstream out;
    out << page_start(title) << element("p", overall_verdict(experiment), "verdict");

    std::vector<std::vector<std::string>> summary{{"case", "duration", "verdict"}};
    for (const Series& series : experiment.series) {
        for (const Case& test : series.cases) {
            summary.push_back({title_of(series, test),
                               settings::format_duration(test.workload.duration),
                               verdict_of(experiment, test).text});
        }
    }
    write_table(out, summary, "prose");
    out << element("p", kMethod, "note");
    for (const Series& series : experiment.series) {
        write_series(out, experiment, series);
    }
    out << element("h2", "Setup") << "<p>" << element("code", experiment.command) << "</p>";
    std::vector<std::vector<std::string>> setup{{"setting", "value"}};
    for (const Side& side : experiment.sides) {
        for (const auto& [label, value] : setup_of(side)) {
            setup.push_back({side.label + " " + label, value});
        }
    }
    setup.push_back({"rounds", std::to_string(experiment.rounds)});
    setup.push_back({"seed", std::to_string(experiment.seed)});
    setup.push_back({"machine", experiment.machine});
    write_table(out, setup, "prose");
    return out.str() + "</html>\n";
}

} // namespace queen::bench::ab
