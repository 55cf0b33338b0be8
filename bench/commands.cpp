#include "commands.hpp"

#include "chaos/chaos.hpp"
#include "cli/text_table.hpp"
#include "command_line.hpp"
#include "instructions/instructions.hpp"
#include "load/report.hpp"
#include "settings/values.hpp"

#include <algorithm>
#include <iostream>
#include <sstream>

namespace queen::bench {
namespace {

using namespace std::chrono_literals;
using ctl::Arguments;
using ctl::Flag;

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
constexpr Flag kInstructionFlags[] = {
    {"rows", "A,B", "workloads to count (single messages, and batches of 100)"},
    {"set", "KEY=VALUE,...", "override workload options, for example consumers=16"},
    {"requests", "N", "requests in each of the three rounds (100)"},
    {"profiles", "FOLDER", "keep the last round's counts by function, for callgrind_annotate"},
};
constexpr Flag kChaosFlags[] = {
    {"sqs", "", "use a FIFO queue through the SQS API"},
    {"faults", "N", "number of faults to inject (100)"},
    {"kinds", "A,B", "kinds of fault to choose from (all)"},
    {"list", "", "list the kinds of fault and exit"},
    {"rate", "N", "messages pushed per second (150)"},
};

constexpr const char* kCountedRows =
    "latency-push,latency-pop,latency-unordered,latency-tracked,push-100,pop-100,unordered-100";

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
    const std::vector<Workload> all = known_workloads(arguments);
    std::vector<Workload> chosen;
    for (const std::string& name : split(arguments.text("rows"))) {
        chosen.push_back(find_workload(all, name));
    }
    if (!arguments.has("rows")) {
        std::ranges::copy_if(all, std::back_inserter(chosen),
                             [&](const Workload& w) { return w.target > 0 || !only_with_target; });
    }
    check_usage(!chosen.empty(), "no workload is selected; name one with --rows");
    for (Workload& workload : chosen) {
        apply_overrides(overrides_of(arguments), workload);
        valid(validate(workload));
        check_usage(!workload.hold_snapshot || can_reach_database(arguments),
                    "hold_snapshot with --url requires --database");
    }
    return chosen;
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

int instructions(const Arguments& arguments) {
    const InstructionOptions options{
        .run = run_options(arguments),
        .queend = arguments.has("queend") ? queend_path(arguments) : test::default_program(),
        .requests = valid(arguments.whole("requests", 100, 2, 100'000)),
        .profiles = arguments.text("profiles")};
    const std::vector<Workload> all = known_workloads(arguments);
    std::vector<Workload> workloads;
    for (const std::string& name : split(arguments.text("rows", kCountedRows))) {
        Workload& workload = workloads.emplace_back(find_workload(all, name));
        workload.duration = 1s; // for a smaller backlog
        apply_overrides(overrides_of(arguments), workload);
        valid(validate(workload));
    }
    if (!options.profiles.empty()) {
        std::filesystem::create_directories(options.profiles);
    }
    report(arguments, count_instructions(workloads, options, progress(arguments)));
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
    options.sqs = arguments.has("sqs");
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
        {"instructions", "count the instructions of the broker and PostgreSQL for each request",
         join({kInstructionFlags, kRunFlags, kCommonFlags}), instructions},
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
