// `queenctl plugin test`: runs the conformance checks on a library and reports the results.
#include "base/estimate.hpp"
#include "cli/command.hpp"
#include "cli/conformance/key_shares.hpp"
#include "cli/conformance/subjects.hpp"
#include "cli/plugin_files.hpp"
#include "cli/text_table.hpp"
#include "settings/values.hpp"
#include "settings/yaml.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <filesystem>
#include <ostream>
#include <sstream>

namespace queen::ctl {
namespace {

using settings::yaml::Node;

constexpr std::array kPluginTestOptions{
    Flag{"options", "YAML", "Plugin options, such as 'order: fair, weights: [gold=4]'."},
    Flag{"partitions", "A,B", "Partition names to add to the simulated queue."},
    Flag{"database", "URL", "Scratch database for a plugin that connects to PostgreSQL."},
    Flag{"filter", "TEXT", "Run only the checks whose names contain TEXT."},
};

struct Outcome {
    std::string name;
    std::vector<std::string> failures;
};

/// Returns nullopt unless the node is a scalar or a list of scalars.
std::optional<std::string> option_text(const Node& node) {
    if (node.is(Node::Kind::scalar)) {
        return node.text;
    }
    std::string items;
    for (const Node& item : node.items) {
        if (!item.is(Node::Kind::scalar)) {
            return std::nullopt;
        }
        items += (items.empty() ? "" : ",") + json::quoted(item.text);
    }
    return node.is(Node::Kind::list) ? std::optional("[" + items + "]") : std::nullopt;
}

Result<std::map<std::string, std::string>> parse_options(const std::string& text) {
    settings::Problems problems;
    const Node map = settings::yaml::read(
        "--options", text.starts_with('{') ? text : "{" + text + "}", problems);
    if (!problems.empty()) {
        return fail(Errc::invalid_argument, printable(problems.front()));
    }
    std::map<std::string, std::string> options;
    for (const Node& member : map.members) {
        const auto value = option_text(member);
        if (!value || !options.emplace(member.key, *value).second) {
            return fail(Errc::invalid_argument,
                        "--options: " + printable(member.key) +
                            " needs exactly one value; write 'name: value' or 'name: [a, b]'");
        }
    }
    return options;
}

Result<conformance::Target> read_target(const Arguments& arguments) {
    const auto words = arguments.expect(1, 1, "FILE");
    const auto options = parse_options(arguments.text("options"));
    if (const Error* error = first_error(words, options)) {
        return fail(*error);
    }
    auto found = find_target(arguments.words()[0]);
    if (!found) {
        return found;
    }
    conformance::Target target = std::move(*found);
    target.options.insert(options->begin(), options->end());
    target.conninfo = arguments.text("database");
    std::istringstream names(arguments.text("partitions"));
    for (std::string name; std::getline(names, name, ',');) {
        if (name.empty() || name.size() > 255) {
            return fail(Errc::invalid_argument, "--partitions: a name must have 1 to 255 bytes");
        }
        target.partitions.push_back(name);
    }
    return target;
}

void print(std::ostream& out, const Outcome& outcome) {
    out << (outcome.failures.empty() ? "ok    " : "FAIL  ") << outcome.name << "\n";
    for (const std::string& failure : outcome.failures) {
        out << "        " << printable(failure) << "\n";
    }
    out.flush();
}

/// Unequal shares may be what a source is for, so they fail no check.
void print_key_shares(Session& session, const conformance::Target& target) {
    const auto shares = conformance::measure_key_shares(target);
    if (!shares) {
        session.terminal.err << "warning: the source fails on a keyed queue: "
                             << printable(shares.error().message) << "\n";
        return;
    }
    for (const std::string& warning : shares->warnings) {
        session.terminal.err << "warning: " << printable(warning) << "\n";
    }
    const auto percent = [](double share) { return format_number(std::round(100 * share)) + "%"; };
    TextTable table(
        {{"KEY"}, {"WEIGHT", true}, {"A JOB TAKES", true}, {"STARTS", true}, {"TIME", true}});
    for (const conformance::KeyShare& share : shares->keys) {
        table.add({share.key, std::to_string(share.weight),
                   settings::format_duration(share.duration), percent(share.starts),
                   percent(share.time)});
        if (share.starves) {
            session.terminal.err << "warning: the key " << printable(share.key)
                                 << " starves: none of its jobs started for a minute\n";
        }
    }
    if (!session.json()) {
        table.print(session.terminal.out
                    << "\nShares of a keyed queue in which every key has a backlog:\n");
    }
}

std::string report_json(const std::vector<Outcome>& outcomes) {
    std::string text;
    json::Writer writer(text);
    writer.begin_array();
    for (const auto& [name, failures] : outcomes) {
        writer.begin_object().key("name").string(name).key("passed").boolean(failures.empty());
        writer.key("failures").begin_array();
        for (const std::string& failure : failures) {
            writer.string(printable(failure));
        }
        writer.end_array().end_object();
    }
    writer.end_array();
    return text;
}

} // namespace

const std::span<const Flag> kPluginTestFlags = kPluginTestOptions;

Result<Exit> plugin_test(Session& session) {
    const auto target = read_target(session.arguments);
    if (!target) {
        return fail(target.error());
    }
    auto checks = conformance::checks_for(*target);
    const auto excluded = [filter = session.arguments.text("filter")](const auto& check) {
        return !check.name.contains(filter);
    };
    if (std::ranges::all_of(checks, excluded)) {
        return fail(Errc::invalid_argument, "--filter matches no check");
    }
    checks.erase(std::remove_if(checks.begin() + 1, checks.end(), excluded), checks.end());

    std::ostream& out = session.terminal.out;
    std::vector<Outcome> outcomes;
    std::size_t passed = 0;
    for (const auto& check : checks) {
        const auto failures = conformance::run_isolated(check);
        if (!failures) {
            return fail(failures.error());
        }
        passed += failures->empty() ? 1 : 0;
        outcomes.push_back({check.name, *failures});
        if (!session.json()) {
            print(out, outcomes.back());
        }
        if (passed == 0) {
            break; // the plugin does not load
        }
    }
    if (passed == checks.size() && target->library.kinds.front() == QUEEN_CANDIDATES &&
        !session.arguments.has("filter")) {
        print_key_shares(session, *target);
    }
    if (session.json()) {
        out << report_json(outcomes) << "\n";
    } else {
        out << "\n"
            << printable(target->library.stamp->plugin_id) << " passed " << passed << " of "
            << checks.size() << " checks\n";
    }
    return passed == checks.size() ? Exit::ok : Exit::failed;
}

} // namespace queen::ctl
