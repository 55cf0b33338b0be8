#include "what_if/report.hpp"

#include "cli/text_table.hpp"
#include "load/event_loop.hpp"
#include "replay/assumptions.hpp"

#include <cmath>
#include <sstream>

namespace queen::bench::what_if {
namespace {

using replay::format_time;
using reports::element;

std::string percent(double share) {
    return format_number(std::round(100 * share)) + "%";
}

reports::Table summary_table(const Study& study) {
    reports::Table table{{"set-up", std::string(kTypicalWait), "workers busy", "backlog ends"}};
    for (const Alternative& alternative : study.alternatives) {
        const Prediction& prediction = alternative.prediction;
        const auto& ends = prediction.backlog_ends;
        table.push_back({alternative.label, format_time(prediction.typical_wait_ms),
                         percent(prediction.busy),
                         !ends                ? "not within a day"
                         : ends->count() == 0 ? "no backlog"
                                              : "after " + format_time(*ends)});
    }
    return table;
}

reports::Table customer_table(const Study& study) {
    reports::Table table{
        {"customer", "jobs", "set-up", "median wait", "p95 wait", "share of time"}};
    for (const std::string& name : study.customers()) {
        for (const Alternative& alternative : study.alternatives) {
            const auto& [waits, share] = alternative.prediction.listed.at(name);
            const bool first = &alternative == &study.present();
            table.push_back({first ? shown_customer(name) : "",
                             first ? format_number(static_cast<double>(waits.count())) : "",
                             alternative.label, format_time(waits.milliseconds(0.5)),
                             format_time(waits.milliseconds(0.95)), percent(share)});
        }
    }
    return table;
}

reports::Table target_table(const Study& study) {
    reports::Table table{{"target", "set-up", "result", "longest wait", "of customer"}};
    for (std::size_t i = 0; i < study.present().targets.size(); ++i) {
        for (const Alternative& alternative : study.alternatives) {
            const auto& [target, worst, met] = alternative.targets[i];
            table.push_back({&alternative == &study.present() ? target : "", alternative.label,
                             met ? "met" : "missed",
                             worst.customer ? format_time(worst.milliseconds) : "no jobs",
                             worst.customer ? shown_customer(*worst.customer) : ""});
        }
    }
    return table;
}

void write_targets(json::Writer& json, std::span<const TargetWait> targets) {
    json.begin_array();
    for (const auto& [target, worst, met] : targets) {
        json.begin_object().key("target").string(target).key("met").boolean(met);
        json.key("waitMs").number(worst.milliseconds).key("customer");
        (worst.customer ? json.string(*worst.customer) : json.null()).end_object();
    }
    json.end_array();
}

std::vector<std::string> findings_on(const Study& study, const Alternative& alternative) {
    std::vector<std::string> lines;
    if (&alternative != &study.present()) {
        const Comparison comparison = compare(study, alternative);
        lines = {"Verdict: " + comparison.verdict + ".", comparison.effects};
        std::erase(lines, "");
    }
    if (alternative.fewest) {
        lines.push_back(alternative.fewest->text);
    }
    return lines;
}

void write_alternative(json::Writer& json, const Study& study, const Alternative& alternative) {
    const auto& [label, prediction, placement, fewest, targets] = alternative;
    json.begin_object().key("label").string(label);
    if (&alternative != &study.present()) {
        const Comparison comparison = compare(study, alternative);
        json.key("outcome").string(comparison.outcome).key("verdict").string(comparison.verdict);
        json.key("effects").string(comparison.effects);
    }
    json.key("waitMs")
        .number(prediction.typical_wait_ms)
        .key("throughput")
        .number(prediction.throughput);
    json.key("busy").number(prediction.busy).key("backlogEndsSeconds");
    prediction.backlog_ends ? json.number(to_seconds(*prediction.backlog_ends)) : json.null();
    if (fewest) {
        json.key("target").begin_object().key("text").string(fewest->text).key("slots");
        (fewest->slots ? json.integer(*fewest->slots) : json.null()).end_object();
    }
    if (!targets.empty()) {
        write_targets(json.key("targets"), targets);
    }
    json.key("customers").begin_object();
    for (const auto& [name, result] : prediction.listed) {
        json.key(name).begin_object().key("jobs").integer(result.waits.count());
        json.key("medianMs").number(result.waits.milliseconds(0.5));
        json.key("p95Ms").number(result.waits.milliseconds(0.95));
        json.key("timeShare").number(result.time_share).end_object();
    }
    json.end_object().end_object();
}

} // namespace

void print(std::ostream& out, const Study& study) {
    out << ctl::printable(study.self_check.text) << "\n\n"
        << ctl::printable(study.queue) << ": " << study.summary << "\n";
    reports::print_table(out << "\n", customer_table(study));
    reports::print_table(out << "\n", summary_table(study));
    if (!study.present().targets.empty()) {
        reports::print_table(out << "\n", target_table(study));
    }
    const auto list = [&](const std::string& title, const std::vector<std::string>& lines) {
        out << (lines.empty() ? "" : "\n" + ctl::printable(title) + "\n");
        for (const std::string& line : lines) {
            out << "  " << ctl::printable(line) << "\n";
        }
    };
    list("Assumptions", study.assumptions);
    for (const Alternative& alternative : study.alternatives) {
        list(alternative.label, findings_on(study, alternative));
    }
}

void write(json::Writer& json, const Study& study) {
    constexpr std::array kOutcomes{"agrees", "disagrees", "no_waits"};
    json.begin_object().key("selfCheck").begin_object();
    json.key("outcome").string(kOutcomes.at(static_cast<std::size_t>(study.self_check.outcome)));
    json.key("text").string(study.self_check.text).end_object();
    json.key("queue").string(study.queue).key("assumptions").begin_array();
    for (const std::string& line : study.assumptions) {
        json.string(line);
    }
    json.end_array().key("setups").begin_array();
    for (const Alternative& alternative : study.alternatives) {
        write_alternative(json, study, alternative);
    }
    json.end_array().end_object();
}

std::string html_report(const Study& study) {
    std::ostringstream out;
    const bool agrees = study.self_check.outcome == SelfCheck::Outcome::agrees;
    out << reports::page_start("What if: " + study.queue)
        << element("p", study.self_check.text, agrees ? "" : "warning")
        << element("p", study.summary, "note");
    for (const std::string& warning : study.warnings) {
        out << element("p", warning, "warning");
    }
    for (const Alternative& alternative : study.alternatives) {
        const auto lines = findings_on(study, alternative);
        for (std::size_t i = 0; i < lines.size(); ++i) {
            out << (i == 0 ? element("h3", alternative.label) : "")
                << element("p", lines[i], i == 0 ? "verdict" : "");
        }
    }
    if (!study.present().targets.empty()) {
        reports::write_table(out, target_table(study));
    }
    reports::write_charts(out, charts_of(study));
    reports::write_table(out, summary_table(study));
    reports::write_table(out << element("h2", "Customers"), customer_table(study));
    out << element("h2", "Assumptions") << "<ul>";
    for (const std::string& line : study.assumptions) {
        out << element("li", line);
    }
    return out.str() + "</ul></html>\n";
}

} // namespace queen::bench::what_if
