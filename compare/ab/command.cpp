#include "ab/command.hpp"

#include "ab/analysis.hpp"
#include "ab/charts.hpp"
#include "ab/replay_plan.hpp"
#include "ab/report.hpp"
#include "ab/runner.hpp"
#include "ab/setup.hpp"
#include "base/text/formatted.hpp"
#include "cli/plugin_files.hpp"
#include "cli/text_table.hpp"
#include "command_line.hpp"
#include "settings/values.hpp"

#include <Poco/String.h>
#include <unistd.h>
#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <filesystem>
#include <set>

namespace queen::bench::ab {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;
using ctl::Arguments;

constexpr const char* kDefaultWorkloads = "polling,waiting,saturated,noisy";

constexpr ctl::Flag kAbFlags[] = {
    {"a", "PLUGIN", "a shipped candidate source, or the path of a library or script (hotlist)"},
    {"a-options", "YAML", "its options, for example 'reseed: 10s, shards: 4'"},
    {"b", "PLUGIN", "the source to compare it with (sqlscan)"},
    {"b-options", "YAML", "its options"},
    {"workload", "A,B", "workloads and sweeps to run, or all (polling,waiting,saturated,noisy)"},
    {"partitions", "N,M", "run the partitions sweep at these sizes (1000,10000,100000,1000000)"},
    {"idle", "N,M", "run the idle sweep with this many consumers (50,500,5000)"},
    {"replay", "FILE", "run a recording from queen-bench record instead of the workloads"},
    {"speed", "N", "replay N times as fast as recorded (1)"},
    {"decide", "METRIC", "the metric that decides the verdict, such as p99 or handovers"},
    {"list", "", "list the workloads and sweeps, and exit"},
    {"file", "FILE", "read workloads from a YAML file"},
    {"set", "KEY=VALUE,...", "workload or broker options: rate=1000,statistics.interval=1h"},
    {"duration", "TIME", "length of each case, for both sides together (the workload's own)"},
    {"rounds", "N", "rounds that the duration is divided into (6), or plays of a recording (3)"},
    {"grace", "TIME", "a side is too slow if it needs more than this to finish a round (5s)"},
    {"seed", "N", "seed for all random choices (1)"},
    {"isolate", "SIDES", "which sources run in a child process: a, b, a,b or none (as by default)"},
    {"config", "FILE", "configuration of both brokers; plugins and candidates are overridden"},
    {"report", "FILE", "where to write the HTML report (queen-ab.html)"},
    {"charts", "DIR", "also write each chart to an SVG file in this directory"},
};

struct Sweep {
    const char* name; ///< of both the workload and the flag that lists the sizes
    const char* axis;
    const char* default_sizes;
    std::int64_t largest;
};
constexpr Sweep kPartitionSweep{"partitions", "partitions", "1000,10000,100000,1000000", 1'000'000};
constexpr Sweep kIdleSweep{"idle", "idle consumers", "50,500,5000", 10'000};

YAML::Node parse_map(const std::string& text, const std::string& flag) {
    try {
        const YAML::Node node = YAML::Load(text);
        check_usage(node.IsMap() || node.IsNull(), "--" + flag + " must be a YAML map");
        return node.IsMap() ? node : YAML::Node(YAML::NodeType::Map);
    } catch (const YAML::Exception& error) {
        throw std::invalid_argument("--" + flag + ": " + ctl::printable(error.msg));
    }
}

/// The broker finds a shipped plugin by its file name. Any other path must be absolute.
std::string plugin_path(const std::string& name) {
    if (!name.contains('/') && !ctl::is_script(name)) {
        if (!name.ends_with(".so")) {
            return name + ".so";
        }
        if (!fs::exists(name)) {
            return name;
        }
    }
    check_usage(fs::is_regular_file(name), ctl::printable(name) + " is not a file");
    return fs::absolute(name).string();
}

Side read_side(const Arguments& arguments, const std::string& flag, const std::string& fallback,
               const std::string& base_config) {
    Side side{.plugin = plugin_path(arguments.text(flag, fallback)),
              .options = Poco::trim(arguments.text(flag + "-options"))};
    side.label = ctl::printable(fs::path(side.plugin).stem().string());
    const YAML::Node options = parse_map(
        side.options.starts_with('{') ? side.options : "{" + side.options + "}", flag + "-options");
    for (const auto& option : options) {
        check_usage(!option.second.IsNull(), "--" + flag + "-options expects 'KEY: VALUE, ...'");
    }
    YAML::Node config = parse_map(base_config, "config");
    for (const auto& [key, value] : overrides_of(arguments)) {
        if (const std::size_t dot = key.find('.'); dot != std::string::npos) {
            config[key.substr(0, dot)][key.substr(dot + 1)] = value;
        }
    }
    config["plugins"] = YAML::Load("[{name: " + flag + "}, {name: timers, path: timers.so}]");
    config["plugins"][0]["path"] = side.plugin;
    config["plugins"][0]["options"] = options;
    if (arguments.has("isolate")) {
        const std::string sides = arguments.text("isolate");
        check_usage(sides == "a" || sides == "b" || sides == "a,b" || sides == "none",
                    "--isolate expects a, b, a,b or none");
        config["plugins"][0]["isolate"] = sides == flag || sides == "a,b";
    }
    if (ctl::is_script(side.plugin)) {
        config["plugins"][0]["path"] = ctl::kScriptLibrary;
        config["plugins"][0]["options"][ctl::kScriptOption] = side.plugin;
    }
    config["candidates"] = YAML::Load("{default: " + flag + ", keyed: " + flag + "}");
    side.config = YAML::Dump(config);
    return side;
}

/// Leaves out the keys with a dot, which are broker options.
Overrides workload_overrides(const Arguments& arguments) {
    Overrides overrides = overrides_of(arguments);
    std::erase_if(overrides, [](const auto& entry) { return entry.first.contains('.'); });
    return overrides;
}

/// A round has to end with every message delivered, so the backlog must be bounded.
bool comparable(const Workload& workload) {
    return workload.producers > 0 && workload.consumers > 0 && workload.backlog_per_second == 0 &&
           !workload.hold_snapshot && (workload.rate > 0 || workload.max_backlog > 0);
}

Workload idle_workload() {
    // Together with the warm-up, the duration covers one reseed of every hot-list ring.
    return {.name = kIdleSweep.name,
            .description = "each consumer waits on an empty queue of its own",
            .duration = 36s};
}

std::set<std::int64_t> sizes_of(const Arguments& arguments, const Sweep& sweep) {
    const std::string usage =
        formatted("--{} expects integers from 1 to {}", sweep.name, sweep.largest);
    std::set<std::int64_t> sizes;
    for (const std::string& text : split(arguments.text(sweep.name, sweep.default_sizes))) {
        const auto size = settings::parse_whole(text);
        check_usage(size && *size >= 1 && *size <= sweep.largest, usage);
        sizes.insert(*size);
    }
    check_usage(!sizes.empty(), usage);
    return sizes;
}

Series idle_series(const Arguments& arguments) {
    Workload workload = idle_workload();
    apply_overrides(workload_overrides(arguments), workload);
    Series series{.axis = kIdleSweep.axis};
    for (const std::int64_t size : sizes_of(arguments, kIdleSweep)) {
        const std::int64_t files = 2 * size + 500;
        check_usage(files <= sysconf(_SC_OPEN_MAX),
                    formatted("the idle sweep needs {} open files; raise ulimit -Hn, or choose "
                              "fewer consumers with --idle",
                              files));
        series.cases.push_back({workload, size});
    }
    return series;
}

Series traffic_series(const Arguments& arguments, Workload workload) {
    apply_overrides(workload_overrides(arguments), workload);
    check_usage(comparable(workload),
                "workload " + settings::shown(workload.name) +
                    " needs producers, consumers, and rate or max_backlog; it cannot use "
                    "backlog_per_second or hold_snapshot");
    const bool sweep = workload.name == kPartitionSweep.name;
    Series series{.axis = sweep ? kPartitionSweep.axis : ""};
    for (const std::int64_t size :
         sweep ? sizes_of(arguments, kPartitionSweep) : std::set{workload.partitions}) {
        workload.partitions = size;
        valid(validate(workload));
        series.cases.push_back({.workload = workload, .probed = sweep && !workload.sqs});
    }
    return series;
}

std::vector<std::string> chosen_names(const Arguments& arguments,
                                      const std::vector<Workload>& known) {
    const bool all = arguments.text("workload") == "all";
    const bool own_file = arguments.has("file");
    std::vector<std::string> names = split(all ? "" : arguments.text("workload"));
    if (all || (names.empty() && !arguments.has(kPartitionSweep.name) &&
                !arguments.has(kIdleSweep.name))) {
        if (own_file) {
            std::ranges::transform(known, std::back_inserter(names), &Workload::name);
        } else {
            names = split(kDefaultWorkloads);
        }
    }
    for (const std::string sweep : {kPartitionSweep.name, kIdleSweep.name}) {
        if (((all && !own_file) || arguments.has(sweep)) && !std::ranges::contains(names, sweep)) {
            names.push_back(sweep);
        }
    }
    return names;
}

std::string describe_command(const Arguments& arguments) {
    std::string command = "queen-bench ab";
    for (const ctl::Flag& flag : kAbFlags) {
        if (arguments.has(flag.name)) {
            command.append(" --").append(flag.name).append(" '");
            command.append(Poco::replace(arguments.text(flag.name), "'", R"('\'')")).append("'");
        }
    }
    return command;
}

Experiment plan_experiment(const Arguments& arguments) {
    const std::string config = arguments.has("config") ? read_file(arguments.text("config")) : "";
    Experiment experiment{
        .sides = {read_side(arguments, "a", "hotlist", config),
                  read_side(arguments, "b", "sqlscan", config)},
        .queend = queend_path(arguments),
        .seed = static_cast<std::uint64_t>(valid(arguments.whole("seed", 1, 0, INT64_MAX))),
        .rounds = valid(arguments.whole("rounds", arguments.has("replay") ? 3 : 6, 2, kMaxRounds)),
        .grace = valid(arguments.duration("grace")).value_or(5s),
        .machine = describe_machine(),
        .command = describe_command(arguments)};
    check_usage(experiment.grace >= 1ms && experiment.grace <= 1h,
                "--grace must be from 1ms to 1h");
    if (auto& [a, b] = experiment.sides; a.label == b.label) {
        a.label += " (A)";
        b.label += " (B)";
    }
    if (arguments.has("replay")) {
        experiment.series.push_back(
            {.cases = {plan_replay(arguments, experiment.rounds, workload_overrides(arguments))}});
        return experiment;
    }
    check_usage(!arguments.has("speed"), "--speed needs --replay");
    const std::vector<Workload> known = known_workloads(arguments);
    for (const std::string& name : chosen_names(arguments, known)) {
        experiment.series.push_back(name == kIdleSweep.name
                                        ? idle_series(arguments)
                                        : traffic_series(arguments, find_workload(known, name)));
        const Case& test = experiment.series.back().cases.front();
        check_usage(test.idle() || experiment.slice(test) <= kLongestSlice,
                    "a round may last at most 20s; raise --rounds or lower --duration");
    }
    return experiment;
}

void choose_metric(Experiment& experiment, const std::string& key) {
    for (Series& series : experiment.series) {
        for (Case& test : series.cases) {
            const std::vector<std::string> keys = metric_keys(test);
            check_usage(key.empty() || std::ranges::contains(keys, key),
                        "--decide must be one of " +
                            Poco::cat(std::string(", "), keys.begin(), keys.end()));
            test.deciding = key;
        }
    }
}

int run_ab(const Arguments& arguments) {
    if (arguments.has("list")) {
        std::vector<Workload> workloads = known_workloads(arguments);
        std::erase_if(workloads, std::not_fn(comparable));
        workloads.push_back(idle_workload());
        return list(workloads);
    }
    Experiment experiment = plan_experiment(arguments);
    choose_metric(experiment, arguments.text("decide"));
    const fs::path page = arguments.text("report", "queen-ab.html");
    const fs::path charts = arguments.text("charts");
    if (!charts.empty()) {
        fs::create_directories(charts);
        check_writable(charts / "*.svg");
    }
    check_writable(page);

    run_experiment(experiment, progress(arguments));

    report(arguments, experiment);
    save(page, html_report(experiment));
    bool failed = false;
    for (const Series& series : experiment.series) {
        if (!charts.empty()) {
            for (const Chart& chart : charts_of(experiment, series)) {
                save(charts / chart.file_name, chart.svg);
            }
        }
        for (const Case& test : series.cases) {
            failed |= std::ranges::contains(test.outcomes, Status::failed, &Outcome::status);
        }
    }
    progress(arguments) << "Report: " << ctl::printable(fs::absolute(page).string()) << "\n";
    return failed ? 1 : 0;
}

} // namespace

Command command() {
    return {"ab", "compare two candidate sources and write an HTML report",
            join({kAbFlags, kCommonFlags}), run_ab};
}

} // namespace queen::bench::ab
