#include "ab/report.hpp"

#include "ab/analysis.hpp"
#include "ab/prefixes.hpp"
#include "cli/text_table.hpp"
#include "load/event_loop.hpp"
#include "reports/page.hpp"

namespace queen::bench::ab {
namespace {

using reports::print_table;

constexpr std::array kSideKeys{"a", "b"};

void print_case(std::ostream& out, const Experiment& experiment, const Case& test) {
    print_table(out, table_of(experiment, test));
    if (const auto prefixes = prefix_table(experiment, test); !prefixes.empty()) {
        print_table(out << "\n", prefixes);
    }
    for (const std::string& note : notes_on(experiment, test)) {
        out << "  " << ctl::printable(note) << "\n";
    }
    out << "  " << verdict_of(experiment, test).text << "\n\n";
}

void write_estimate(json::Writer& json, const std::optional<Estimate>& estimate) {
    if (!estimate) {
        json.null();
        return;
    }
    json.begin_object().key("value").number(estimate->value);
    json.key("low").number(estimate->low).key("high").number(estimate->high).end_object();
}

void write_side(json::Writer& json, std::optional<std::size_t> side) {
    side ? json.string(kSideKeys[*side]) : json.null();
}

void write_map(json::Writer& json, const std::map<std::string, double>& values) {
    json.begin_object();
    for (const auto& [name, value] : values) {
        json.key(name).number(value);
    }
    json.end_object();
}

void write_map(json::Writer& json, const std::map<std::string, std::string>& values) {
    json.begin_object();
    for (const auto& [name, value] : values) {
        json.key(name).string(value);
    }
    json.end_object();
}

void write_setup(json::Writer& json, const Side& side) {
    json.begin_object().key("label").string(side.label);
    json.key("plugin").string(side.plugin).key("options").string(side.options);
    json.key("id").string(side.loaded.id).key("version").string(side.loaded.version);
    json.key("path").string(side.loaded.path);
    write_map(json.key("effectiveOptions"), side.loaded.options);
    json.key("brokerVersion").string(side.loaded.broker_version);
    write_map(json.key("brokerOptions"), side.loaded.broker_options);
    json.end_object();
}

void write_outcome(json::Writer& json, const Outcome& outcome, const std::vector<Row>& rows) {
    json.begin_object().key("status").string(to_string(outcome.status));
    json.key("reason").string(outcome.reason);
    json.key("warm").boolean(outcome.warm);
    json.key("verified").integer(outcome.verified);
    json.key("reseeds").integer(outcome.reseeds);
    json.key("failedRequests").integer(outcome.failed_requests);
    write_map(json.key("contractViolations"), outcome.contract_violations);
    write_map(json.key("statementSeconds"), outcome.statement_seconds);
    json.key("rounds").begin_array();
    for (const Round& round : outcome.rounds) {
        json.begin_object();
        for (const Row& row : rows) {
            json.key(row.metric.key).number(row.metric.of(round));
        }
        json.end_object();
    }
    json.end_array().end_object();
}

void write_prefixes(json::Writer& json, const Case& test) {
    json.begin_array();
    for (const PrefixRow& row : prefix_rows(test)) {
        json.begin_object().key("group").string(row.group).key("prefix").string(row.prefix);
        for (const std::size_t side : {0U, 1U}) {
            if (const auto& part = row.sides[side]) {
                write_map(json.key(kSideKeys[side]),
                          std::map<std::string, double>{{"share", part->share},
                                                        {"p50", part->p50_ms},
                                                        {"p95", part->p95_ms},
                                                        {"p99", part->p99_ms},
                                                        {"time", part->time}});
            }
        }
        json.end_object();
    }
    json.end_array();
}

void write_case(json::Writer& json, const Experiment& experiment, const Case& test) {
    const Verdict verdict = verdict_of(experiment, test);
    const std::vector<Row> rows = rows_of(test);
    json.begin_object().key(test.idle() ? "consumers" : "partitions").integer(test.size());
    json.key("seconds").number(to_seconds(test.workload.duration));
    json.key("verdict").string(verdict.text);
    write_side(json.key("better"), verdict.better);
    if (test.replay) {
        json.key("assumptions").begin_array();
        for (const std::string& line : test.replay->assumptions) {
            json.string(line);
        }
        json.end_array();
    }
    if (test.load) {
        json.key("load").begin_object().key("average").number(test.load->average);
        json.key("othersPercent").number(test.load->others_percent).end_object();
    }
    json.key("metrics").begin_object();
    for (const Row& row : rows) {
        json.key(row.metric.key).begin_object().key("title").string(row.metric.title());
        write_estimate(json.key("a"), row.sides[0]);
        write_estimate(json.key("b"), row.sides[1]);
        write_estimate(json.key("ratio"), row.ratio);
        write_side(json.key("better"), row.better);
        json.end_object();
    }
    json.end_object();
    write_prefixes(json.key("prefixes"), test);
    write_outcome(json.key("a"), test.outcomes[0], rows);
    write_outcome(json.key("b"), test.outcomes[1], rows);
    json.end_object();
}

} // namespace

void print(std::ostream& out, const Experiment& experiment) {
    out << "A is " << experiment.sides[0].label << " and B is " << experiment.sides[1].label
        << ". Values are means of " << experiment.rounds << " rounds [95% confidence interval].\n";
    for (const Side& side : experiment.sides) {
        for (const auto& [label, value] : setup_of(side)) {
            out << "  " << side.label << " " << label << ": " << ctl::printable(value) << "\n";
        }
    }
    out << "\n";
    for (const Series& series : experiment.series) {
        for (const Case& test : series.cases) {
            out << ctl::printable(title_of(series, test) + ": " + test.workload.description)
                << "\n";
            print_case(out, experiment, test);
        }
    }
    for (const Series& series : experiment.series) {
        for (const Scaling& scaling : scaling_of(experiment, series)) {
            out << scaling.text << "\n";
        }
    }
    out << "Verdict: " << overall_verdict(experiment) << "\n";
}

void write(json::Writer& json, const Experiment& experiment) {
    json.begin_object().key("verdict").string(overall_verdict(experiment));
    for (const std::size_t index : {0U, 1U}) {
        write_setup(json.key(kSideKeys[index]), experiment.sides[index]);
    }
    json.key("seed").integer(static_cast<std::int64_t>(experiment.seed));
    json.key("machine").string(experiment.machine);
    json.key("command").string(experiment.command);
    json.key("workloads").begin_array();
    for (const Series& series : experiment.series) {
        json.begin_object().key("name").string(series.cases.front().workload.name);
        json.key("scaling").begin_object();
        for (const Scaling& scaling : scaling_of(experiment, series)) {
            json.key(kSideKeys[scaling.side]).number(scaling.ratio);
        }
        json.end_object().key("cases").begin_array();
        for (const Case& test : series.cases) {
            write_case(json, experiment, test);
        }
        json.end_array().end_object();
    }
    json.end_array().end_object();
}

} // namespace queen::bench::ab
