// queenctl candidates: the figures of the candidate sources, a column each, so that two strategies
// can be compared on one workload. Knows no figure by name: a source may be anybody's.
#include "base/estimate.hpp"
#include "cli/command.hpp"
#include "cli/experiment_text.hpp"
#include "cli/json_text.hpp"
#include "cli/text_table.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <map>
#include <optional>
#include <ostream>
#include <sstream>

namespace queen::ctl {
namespace {

using namespace std::chrono_literals;

constexpr std::array kCandidatesOptions{
    Flag{"verbose", "", "Also show the internal statistics of each source."},
    Flag{"watch", "", "Refresh until Ctrl-C, and show those statistics with their rates."},
    Flag{"every", "TIME", "Refresh interval for --watch (default: 2s)."},
};
constexpr std::chrono::nanoseconds kEvery = 2s;
constexpr std::chrono::nanoseconds kShortest = 100ms;

/// To the upper left corner, and everything below it is gone.
constexpr std::string_view kClear = "\x1b[H\x1b[J";

/// What one look saw.
struct Look {
    SteadyTime at;
    std::map<std::pair<std::string, std::string>, double> figures; ///< by source and name
};

Look look_at(json::Value sources, SteadyTime at) {
    Look look{at, {}};
    for (std::size_t i = 0; i < sources.size(); ++i) {
        const json::Value stats = sources.at(i)["stats"];
        for (std::size_t j = 0; j < stats.size(); ++j) {
            if (stats.value_at(j).is(json::Kind::number)) {
                look.figures[{to_plain(sources.at(i)["name"]), std::string(stats.key_at(j))}] =
                    to_double(stats.value_at(j));
            }
        }
    }
    return look;
}

/// Growth by the second since the look before; "" for what does not count, is new, or began anew
/// with its broker.
std::string rate(const std::optional<Look>& before, const Look& now, const std::string& source,
                 const std::string& name) {
    if (!before || !name.ends_with("_total")) {
        return {};
    }
    const auto was = before->figures.find({source, name});
    const auto is = now.figures.find({source, name});
    const double seconds = std::chrono::duration<double>(now.at - before->at).count();
    if (was == before->figures.end() || is == now.figures.end() || is->second < was->second ||
        seconds <= 0) {
        return {};
    }
    std::array<char, 64> text{};
    std::snprintf(text.data(), text.size(), "%.1f", (is->second - was->second) / seconds);
    return text.data();
}

/// A fraction is rounded to four digits, or to its whole part if that is longer.
std::string statistic_cell(json::Value value) {
    if (!value.is(json::Kind::number) || value.integer().has_value()) {
        return to_plain(value);
    }
    const double exact = to_double(value);
    const bool large = std::abs(exact) >= 1000;
    std::array<char, 64> text{};
    std::snprintf(text.data(), text.size(), "%.*g", large ? 17 : 4,
                  large ? std::round(exact) : exact);
    return text.data();
}

std::string state_of(json::Value source) {
    if (source["loaded"].boolean() != true) {
        return to_plain(source["verdict"]);
    }
    if (const auto process = source["process"].string(); process == "late" || process == "dead") {
        return std::string(process);
    }
    return source["paused"].boolean() == true ? "paused" : "loaded";
}

/// "slow_call 3, bad_name 1", or a dash.
std::string faults_of(json::Value faults) {
    std::string text;
    for (std::size_t i = 0; i < faults.size(); ++i) {
        text += (text.empty() ? "" : ", ") + std::string(faults.key_at(i)) + " " +
                to_plain(faults.value_at(i));
    }
    return text.empty() ? "-" : text;
}

/// The names of all figures, in the order in which the sources tell them.
std::vector<std::string> names_of(json::Value sources) {
    std::vector<std::string> names;
    for (std::size_t i = 0; i < sources.size(); ++i) {
        const json::Value stats = sources.at(i)["stats"];
        for (std::size_t j = 0; j < stats.size(); ++j) {
            if (!std::ranges::contains(names, stats.key_at(j))) {
                names.emplace_back(stats.key_at(j));
            }
        }
    }
    return names;
}

std::string describe_split(json::Value route) {
    const json::Value a = route["split"].at(0);
    const json::Value b = route["split"].at(1);
    if (route["stopped"].is(json::Kind::object)) {
        return to_plain(a["source"]) + " (the guard has stopped " + to_plain(b["source"]) + ")";
    }
    if (const json::Value experiment = route["experiment"]; experiment.is(json::Kind::object)) {
        return to_plain(a["source"]) + ", " + to_plain(b["source"]) + " in turns of " +
               format_number(to_double(experiment["periodSeconds"])) + " s (experiment)";
    }
    const auto share = [](json::Value arm) {
        return to_plain(arm["source"]) + " " + to_plain(arm["percent"]) + "%";
    };
    return share(a) + ", " + share(b) + " (canary)";
}

void print_failures(std::ostream& out, json::Value sources) {
    for (std::size_t i = 0; i < sources.size(); ++i) {
        if (const auto failure = sources.at(i)["lastFailure"].string(); !failure.empty()) {
            out << "\nThe last failure of " << printable(to_plain(sources.at(i)["name"])) << ": it "
                << printable(failure) << ".\n";
        }
    }
}

void print_routes(std::ostream& out, json::Value root) {
    TextTable table({{"QUEUE"}, {"TENANT"}, {"SERVED BY"}});
    for (std::size_t i = 0; i < root["routes"].size(); ++i) {
        const json::Value route = root["routes"].at(i);
        const std::string tenant = to_plain(route["tenant"]);
        table.add({to_plain(route["queue"]), tenant.empty() ? "any" : tenant,
                   route["split"].size() == 2 ? describe_split(route) : to_plain(route["source"])});
    }
    if (const auto keyed = root["keyed"].string();
        !keyed.empty() && keyed != root["default"].string()) {
        table.add({"(keyed)", "any", std::string(keyed)});
    }
    table.add({"(default)", "any", to_plain(root["default"])});
    table.print(out);
}

std::vector<std::string> cost_row(const std::string& title, json::Value cost) {
    const double messages = to_double(cost["messages"]);
    const auto per_message = [&](const char* name, double scale) -> std::string {
        if (messages == 0 || !cost[name].is(json::Kind::number)) {
            return "-";
        }
        std::array<char, 64> text{};
        std::snprintf(text.data(), text.size(), "%.3f", to_double(cost[name]) * scale / messages);
        return text.data();
    };
    return {title,
            to_plain(cost["messages"]),
            per_message("probes", 1),
            per_message("claims", 1),
            per_message("scans", 1),
            per_message("reseedPages", 1),
            per_message("claimSeconds", 1e3),
            per_message("pluginSeconds", 1e3),
            per_message("lagSeconds", 1e3)};
}

/// One row for each source and for each arm of a split.
void print_costs(std::ostream& out, json::Value root) {
    std::vector<TextTable::Column> columns{{"COST PER MESSAGE"}};
    for (const char* title :
         {"MESSAGES", "PROBES", "CLAIMS", "SCANS", "RESEEDS", "CLAIM MS", "PLUGIN MS", "LAG MS"}) {
        columns.push_back({title, true});
    }
    TextTable table(std::move(columns));
    for (std::size_t i = 0; i < root["sources"].size(); ++i) {
        const json::Value source = root["sources"].at(i);
        table.add(cost_row(to_plain(source["name"]), source["cost"]));
    }
    for (std::size_t i = 0; i < root["routes"].size(); ++i) {
        const json::Value route = root["routes"].at(i);
        for (std::size_t j = 0; j < route["split"].size(); ++j) {
            const json::Value arm = route["split"].at(j);
            table.add(cost_row(to_plain(route["queue"]) + " " + to_plain(arm["arm"]) + ": " +
                                   to_plain(arm["source"]),
                               arm["cost"]));
        }
    }
    table.print(out);
}

void print(std::ostream& out, json::Value root, const std::optional<Look>& before, const Look& now,
           bool rates, bool verbose) {
    const json::Value sources = root["sources"];
    std::vector<TextTable::Column> columns{{"SOURCE"}};
    for (std::size_t i = 0; i < sources.size(); ++i) {
        const std::string name = to_plain(sources.at(i)["name"]);
        const char* role = name == to_plain(root["default"]) ? " (default)"
                           : name == to_plain(root["keyed"]) ? " (keyed)"
                                                             : "";
        columns.push_back({printable(name) + role, true});
        if (rates) {
            columns.push_back({"/s", true});
        }
    }
    TextTable table(std::move(columns));
    const auto add = [&](const std::string& title, const auto& cell, const auto& rate_of) {
        std::vector<std::string> row{title};
        for (std::size_t i = 0; i < sources.size(); ++i) {
            row.push_back(cell(sources.at(i)));
            if (rates) {
                row.push_back(rate_of(sources.at(i)));
            }
        }
        table.add(std::move(row));
    };
    const auto none = [](json::Value) { return std::string(); };
    add("id", [](json::Value source) { return to_plain(source["id"]); }, none);
    add("version", [](json::Value source) { return to_plain(source["version"]); }, none);
    add("state", state_of, none);
    const auto is_isolated = [](json::Value source) {
        return source["process"].string().empty() ? "no" : "yes";
    };
    add("isolated", is_isolated, none);
    add("faults", [](json::Value source) { return faults_of(source["faults"]); }, none);
    add("starved partitions", [](json::Value source) { return to_plain(source["starved"]); }, none);
    for (const std::string& name : verbose ? names_of(sources) : std::vector<std::string>()) {
        add(
            name, [&](json::Value source) { return statistic_cell(source["stats"][name]); },
            [&](json::Value source) { return rate(before, now, to_plain(source["name"]), name); });
    }
    table.print(out);
    print_failures(out, sources);
    print_routes(out << "\n", root);
    for (std::size_t i = 0; i < root["differences"].size(); ++i) {
        out << "\nwarning: " << printable(root["differences"].at(i)["message"].string()) << "\n";
    }
    print_costs(out << "\n", root);
    for (std::size_t i = 0; i < root["routes"].size(); ++i) {
        if (const json::Value route = root["routes"].at(i);
            route["experiment"].is(json::Kind::object)) {
            print_experiment(out, route);
        }
    }
}

} // namespace

constinit const std::span<const Flag> kCandidatesFlags = kCandidatesOptions;

Result<Exit> candidates(Session& session) {
    const auto words = session.arguments.expect(0, 0, "");
    const auto every = session.arguments.duration("every");
    if (const Error* error = first_error(words, every)) {
        return fail(*error);
    }
    const bool watch = session.arguments.has("watch");
    if (*every && !watch) {
        return fail(Errc::invalid_argument, "--every needs --watch");
    }
    if (every->value_or(kEvery) < kShortest) {
        return fail(Errc::invalid_argument, "--every must be at least 100ms");
    }
    Terminal& terminal = session.terminal;
    std::optional<Look> before;
    while (true) {
        const auto reply = ask(session, "GET", "/api/v1/system/candidates");
        if (!reply) {
            return fail(reply.error());
        }
        if (!session.json()) {
            const json::Value root = reply->document.root();
            Look now = look_at(root["sources"], terminal.clock.now());
            std::ostringstream text; // written at once, so that a terminal does not flicker
            print(text, root, before, now, watch, watch || session.arguments.has("verbose"));
            terminal.out << (watch && terminal.out_is_terminal ? kClear : "") << text.str();
            before = std::move(now);
        }
        if (!watch) {
            return Exit::ok;
        }
        if (!session.json() && !terminal.out_is_terminal) {
            terminal.out << "\n";
        }
        if (!terminal.out.flush()) {
            return fail(Errc::store_failed, "the output could not be written");
        }
        terminal.pause(
            std::chrono::duration_cast<std::chrono::milliseconds>(every->value_or(kEvery)));
    }
}

} // namespace queen::ctl
