#include "commands.hpp"

#include "base/text_input.hpp"
#include "chaos/chaos.hpp"
#include "load/report.hpp"
#include "queenctl/text_table.hpp"
#include "settings/values.hpp"

#include <algorithm>
#include <filesystem>
#include <iostream>
#include <sstream>

namespace queen::bench {
namespace {

using namespace std::chrono_literals;
using ctl::Arguments;
using ctl::Flag;

constexpr Flag kCommonFlags[] = {
    {"queend", "PATH", "broker program to start (the one of this build)"},
    {"json", "", "print the results as JSON"},
    {"quiet", "", "do not print progress to standard error"},
    {"help", "", "show this help"},
};
constexpr Flag kDeploymentFlags[] = {
    {"config", "FILE", "broker configuration; database.url and server_id are overridden"},
    {"database", "CONNINFO", "use this database instead of a temporary PostgreSQL server"},
    {"postgres-pid", "PID", "postmaster of that database, to report its CPU time"},
};
constexpr Flag kWorkloadFlags[] = {
    {"rows", "A,B", "workloads to run (load: all in --file; suite: all that have a target)"},
    {"list", "", "list the workloads and exit"},
    {"file", "FILE", "read workloads from a YAML file in the format of bench/workloads.yaml"},
    {"duration", "TIME", "length of each timed phase, for example 3s (the workload's own)"},
    {"set", "KEY=VALUE,...", "override workload options, for example producers=8,rate=1000"},
    {"url", "URL", "measure a running broker instead of starting one"},
    {"broker-pid", "PID", "process of that broker, to report its CPU time and memory"},
};
constexpr Flag kRunFlags[] = {
    {"seed", "N", "seed for all random choices (1)"},
    {"stall-timeout", "TIME", "give up after this long without progress (70s)"},
};
constexpr Flag kSuiteFlags[] = {{"no-baselines", "", "skip the SQL limit and pgmq"}};
constexpr Flag kRatioFlags[] = {
    {"rows", "A,B", "comparisons to run (dedup,partitions)"},
    {"window", "N", "dedup: messages in the partition before each case (100000)"},
    {"batch", "N", "dedup: messages per push (100)"},
    {"pushes", "N", "dedup: pushes per case (500)"},
    {"duration", "TIME", "dedup: time limit per case (5s)"},
};
constexpr Flag kChaosFlags[] = {
    {"faults", "N", "number of faults to inject (100)"},
    {"kinds", "A,B", "kinds of fault to choose from (all)"},
    {"list", "", "list the kinds of fault and exit"},
    {"rate", "N", "messages pushed per second (150)"},
};

std::vector<Flag> join(std::initializer_list<std::span<const Flag>> lists) {
    std::vector<Flag> flags;
    for (const auto list : lists) {
        flags.insert(flags.end(), list.begin(), list.end());
    }
    return flags;
}

/// Unwraps a result that depends on the user's input.
template <class T>
T valid(Result<T> result) {
    return require<T, std::invalid_argument>(std::move(result));
}

void check_usage(bool ok, const std::string& message) {
    if (!ok) {
        throw std::invalid_argument(message);
    }
}

std::string read_file(const std::string& path) {
    constexpr std::size_t kMaxBytes = 1U << 20U;
    auto text = read_input(path, kMaxBytes).and_then(decode_text);
    if (!text) {
        throw std::invalid_argument(ctl::printable(path) + ": " + text.error().message);
    }
    return std::move(*text);
}

std::ostream& progress(const Arguments& arguments) {
    static std::ostream discard(nullptr);
    return arguments.has("quiet") ? discard : std::cerr;
}

template <class Results>
void report(const Arguments& arguments, const Results& results) {
    if (arguments.has("json")) {
        std::string text;
        json::Writer writer(text);
        write(writer, results);
        std::cout << text << "\n";
    } else {
        print(std::cout, results);
    }
}

/// The path is made absolute because the broker starts in the root directory.
std::string queend_path(const Arguments& arguments) {
    return arguments.has("queend") ? std::filesystem::absolute(arguments.text("queend")).string()
                                   : "";
}

Deployment::Options deployment_options(const Arguments& arguments) {
    valid(arguments.exclusive({"url", "queend"}));
    valid(arguments.exclusive({"url", "config"}));
    check_usage(!arguments.has("broker-pid") || arguments.has("url"),
                "--broker-pid requires --url");
    const auto pid = [&](const char* flag) {
        return static_cast<pid_t>(valid(arguments.whole(flag, 0, 1, INT32_MAX)));
    };
    return {.url = arguments.text("url"),
            .database = arguments.text("database"),
            .queend = queend_path(arguments),
            .config = arguments.has("config") ? read_file(arguments.text("config")) : "",
            .broker_pid = pid("broker-pid"),
            .postgres_pid = pid("postgres-pid")};
}

RunOptions run_options(const Arguments& arguments) {
    // The default timeout outlasts a lease of 60 s.
    return {static_cast<std::uint64_t>(valid(arguments.whole("seed", 1, 0, INT64_MAX))),
            valid(arguments.duration("stall-timeout")).value_or(70s)};
}

bool can_reach_database(const Arguments& arguments) {
    return !arguments.has("url") || arguments.has("database");
}

/// The workloads that --rows names, or all of them, with the command line's overrides applied.
std::vector<Workload> chosen_workloads(const Arguments& arguments, bool only_with_target) {
    const std::string file = arguments.text("file", "the built-in workloads");
    const auto all = valid(read_workloads(
        file, arguments.has("file") ? read_file(file) : std::string(built_in_workloads())));
    std::vector<Workload> chosen;
    for (const std::string& name : split(arguments.text("rows"))) {
        const auto found = std::ranges::find(all, name, &Workload::name);
        check_usage(found != all.end(),
                    "unknown workload " + settings::shown(name) + "; see --list");
        chosen.push_back(*found);
    }
    if (!arguments.has("rows")) {
        std::ranges::copy_if(all, std::back_inserter(chosen),
                             [&](const Workload& w) { return w.target > 0 || !only_with_target; });
    }
    check_usage(!chosen.empty(), "no workload is selected; name one with --rows");
    for (Workload& workload : chosen) {
        if (arguments.has("duration")) {
            valid(set_option(workload, "duration", arguments.text("duration")));
        }
        for (const std::string& setting : split(arguments.text("set"))) {
            const std::size_t equals = setting.find('=');
            check_usage(equals != std::string::npos, "--set expects KEY=VALUE");
            valid(set_option(workload, setting.substr(0, equals), setting.substr(equals + 1)));
        }
        valid(validate(workload));
        check_usage(!workload.hold_snapshot || can_reach_database(arguments),
                    "hold_snapshot with --url requires --database");
    }
    return chosen;
}

int list(const std::vector<Workload>& workloads) {
    ctl::TextTable table({{"workload"}, {"duration", true}, {"description"}});
    for (const Workload& workload : workloads) {
        table.add(
            {workload.name, settings::format_duration(workload.duration), workload.description});
    }
    table.print(std::cout);
    return 0;
}

int load(const Arguments& arguments) {
    check_usage(arguments.has("rows") || arguments.has("file") || arguments.has("list"),
                "choose workloads with --rows or --file; --list shows the built-in ones");
    const auto workloads = chosen_workloads(arguments, false);
    if (arguments.has("list")) {
        return list(workloads);
    }
    const RunOptions options = run_options(arguments);
    Deployment deployment(deployment_options(arguments));
    std::vector<Measurement> results;
    for (const Workload& workload : workloads) {
        results.push_back(measure(deployment, workload, options, progress(arguments)));
    }
    report(arguments, results);
    deployment.stop_brokers();
    return std::ranges::all_of(results, &Measurement::clean) ? 0 : 1;
}

int suite(const Arguments& arguments) {
    const auto workloads = chosen_workloads(arguments, true);
    if (arguments.has("list")) {
        return list(workloads);
    }
    check_usage(can_reach_database(arguments), "suite with --url requires --database to measure U");
    const RunOptions options = run_options(arguments);
    Deployment deployment(deployment_options(arguments));
    const Suite results = run_suite(deployment, workloads, options, !arguments.has("no-baselines"),
                                    progress(arguments));
    report(arguments, results);
    deployment.stop_brokers();
    return std::ranges::all_of(results.rows, &Measurement::clean, &SuiteRow::measurement) ? 0 : 1;
}

int ratios(const Arguments& arguments) {
    const DedupOptions dedup{valid(arguments.whole("window", 100'000, 1, 100'000'000)),
                             valid(arguments.whole("batch", 100, 1, 10'000)),
                             valid(arguments.whole("pushes", 500, 1, 100'000)),
                             valid(arguments.duration("duration")).value_or(5s)};
    const auto rows = split(arguments.text("rows", "dedup,partitions"));
    for (const std::string& row : rows) {
        check_usage(row == "dedup" || row == "partitions", "--rows accepts dedup and partitions");
    }
    Deployment deployment(deployment_options(arguments));
    std::vector<Comparison> results;
    for (const std::string& row : rows) {
        results.push_back(row == "dedup"
                              ? compare_dedup(deployment, dedup, progress(arguments))
                              : compare_partition_creation(deployment, progress(arguments)));
    }
    report(arguments, results);
    deployment.stop_brokers();
    return 0;
}

int chaos(const Arguments& arguments) {
    const auto all = fault_kinds();
    if (arguments.has("list")) {
        ctl::TextTable table({{"fault", false}, {"description", false}});
        for (const FaultKind& kind : all) {
            table.add({std::string(kind.name), std::string(kind.description)});
        }
        table.print(std::cout);
        return 0;
    }
    ChaosOptions options{.run = run_options(arguments),
                         .faults = valid(arguments.whole("faults", 100, 1, 1'000'000)),
                         .rate = valid(arguments.whole("rate", 150, 10, 100'000)),
                         .queend = queend_path(arguments)};
    for (const std::string& name : split(arguments.text("kinds"))) {
        const auto found = std::ranges::find(all, name, &FaultKind::name);
        check_usage(found != all.end(), "unknown fault " + settings::shown(name) + "; see --list");
        options.kinds.push_back(*found);
    }
    if (options.kinds.empty()) {
        options.kinds.assign(all.begin(), all.end());
    }
    const ChaosResult result = run_chaos(options, progress(arguments));
    report(arguments, result);
    return result.verification.clean() ? 0 : 1;
}

} // namespace

std::vector<Command> load_commands() {
    return {
        {"load", "run workloads and verify every message",
         join({kWorkloadFlags, kRunFlags, kDeploymentFlags, kCommonFlags}), load},
        {"suite", "compare throughput with its targets and with plain SQL",
         join({kSuiteFlags, kWorkloadFlags, kRunFlags, kDeploymentFlags, kCommonFlags}), suite},
        {"ratios", "measure the relative cost of deduplication cases and partition creation",
         join({kRatioFlags, kDeploymentFlags, kCommonFlags}), ratios},
        {"chaos", "inject faults under load and verify every message",
         join({kChaosFlags, kRunFlags, kCommonFlags}), chaos},
    };
}

std::vector<std::string> split(const std::string& comma_separated) {
    std::vector<std::string> parts;
    std::istringstream in(comma_separated);
    for (std::string part; std::getline(in, part, ',');) {
        parts.push_back(part);
    }
    return parts;
}

} // namespace queen::bench
