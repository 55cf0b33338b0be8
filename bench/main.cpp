// queen-bench: the benchmark and fault-injection tool.
#include "ab/command.hpp"
#include "app/version.hpp"
#include "cli/queenctl.hpp"
#include "commands.hpp"
#include "pluginhost/isolation/child.hpp"
#include "replay/record_command.hpp"
#include "scenario.hpp"
#include "settings/values.hpp"
#include "sweep/command.hpp"
#include "what_if/command.hpp"

#include <sys/resource.h>

#include <algorithm>
#include <iomanip>
#include <iostream>

namespace {

using queen::bench::Command;
using queen::bench::split;
using queen::ctl::Arguments;
using queen::ctl::Flag;

/// The scenarios in this file share one list of options.
const std::vector<Flag> kScenarioFlags{
    {"sources", "A,B", "parked: sources to compare (hotlist,sqlscan)"},
    {"messages", "N", "enqueue: messages to deliver (300)"},
    {"pops", "N", "parked: number of parked pops (5000)"},
    {"seconds", "N", "length of each phase (parked 35, mesh 1, timers 8, vacuum 90, enqueue 15)"},
    {"rounds", "N", "mesh: rounds per transport (12)"},
    {"connections", "N", "mesh, timers: producer connections (2)"},
    {"spread", "N", "mesh: partitions that each connection pushes to (8)"},
    {"wakes", "N", "mesh: wake-ups to time, both when idle and under load (100)"},
    {"timers", "N", "timers: timers per lateness measurement (500)"},
    {"alone", "N", "timers: timers scheduled one at a time on each broker (15)"},
    {"heap", "N", "timers: timers that are due at the same time (100000)"},
    {"rates", "N,M", "vacuum: timers per second (50,200,800)"},
    {"pending", "N", "vacuum: timers that remain pending throughout (10000)"},
    {"help", "", "show this help"},
};

/// Thousands of connections of our own beside the broker's.
void raise_descriptor_limit() {
    rlimit limit{};
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_NOFILE, &limit);
    }
}

int usage_error(const queen::Error& error) {
    std::cerr << "queen-bench: " << error.message << "\n";
    return 2;
}

int parked(const Arguments& arguments) {
    queen::bench::Parked parked;
    const auto pops = arguments.whole("pops", parked.pops, 1, 100'000);
    const auto seconds = arguments.whole("seconds", parked.seconds, 1, 40);
    if (const auto* error = queen::ctl::first_error(pops, seconds)) {
        return usage_error(*error);
    }
    parked.pops = *pops;
    parked.seconds = *seconds;
    parked.sources = split(arguments.text("sources", "hotlist,sqlscan"));
    run(parked, std::cout);
    return 0;
}

int meshed(const Arguments& arguments) {
    queen::bench::Meshed meshed;
    const auto rounds = arguments.whole("rounds", meshed.rounds, 1, 100);
    const auto seconds = arguments.whole("seconds", meshed.seconds, 1, 40);
    const auto connections = arguments.whole("connections", meshed.connections, 1, 64);
    const auto wakes = arguments.whole("wakes", meshed.wakes, 1, 1'000);
    const auto spread = arguments.whole("spread", meshed.spread, 1, 100'000);
    if (const auto* error = queen::ctl::first_error(rounds, seconds, connections, wakes, spread)) {
        return usage_error(*error);
    }
    meshed = {*rounds, *seconds, *connections, *wakes, *spread};
    run(meshed, std::cout);
    return 0;
}

int timed(const Arguments& arguments) {
    queen::bench::Timed timed;
    const auto timers = arguments.whole("timers", timed.timers, 1, 100'000);
    const auto seconds = arguments.whole("seconds", timed.seconds, 1, 60);
    const auto alone = arguments.whole("alone", timed.alone, 1, 1'000);
    const auto heap = arguments.whole("heap", timed.heap, 1, 1'000'000);
    const auto connections = arguments.whole("connections", timed.connections, 1, 64);
    if (const auto* error = queen::ctl::first_error(timers, seconds, alone, heap, connections)) {
        return usage_error(*error);
    }
    timed = {*timers, *seconds, *alone, *heap, *connections};
    run(timed, std::cout);
    return 0;
}

int vacuumed(const Arguments& arguments) {
    queen::bench::Vacuumed vacuumed;
    const auto seconds = arguments.whole("seconds", vacuumed.seconds, 1, 3'600);
    const auto pending = arguments.whole("pending", vacuumed.pending, 0, 10'000'000);
    if (const auto* error = queen::ctl::first_error(seconds, pending)) {
        return usage_error(*error);
    }
    vacuumed.seconds = *seconds;
    vacuumed.pending = *pending;
    if (arguments.has("rates")) {
        vacuumed.rates.clear();
        for (const auto& text : split(arguments.text("rates"))) {
            const auto rate = queen::settings::parse_whole(text);
            if (!rate || *rate < 10 || *rate > 100'000) {
                return usage_error(
                    queen::Error{queen::Errc::invalid_argument,
                                 "--rates " + text + ": must be an integer from 10 to 100000",
                                 {}});
            }
            vacuumed.rates.push_back(*rate);
        }
    }
    run(vacuumed, std::cout);
    return 0;
}

int enqueued(const Arguments& arguments) {
    const queen::bench::Enqueued defaults;
    const auto messages = arguments.whole("messages", defaults.messages, 1, 100'000);
    const auto seconds = arguments.whole("seconds", defaults.seconds, 1, 3'600);
    if (const auto* error = queen::ctl::first_error(messages, seconds)) {
        return usage_error(*error);
    }
    run(queen::bench::Enqueued{*messages, *seconds}, std::cout);
    return 0;
}

std::vector<Command> all_commands() {
    std::vector<Command> commands = queen::bench::load_commands();
    commands.insert(commands.begin(),
                    {queen::bench::ab::command(), queen::bench::replay::record_command(),
                     queen::bench::what_if::command()});
    commands.push_back(queen::bench::sweep::command());
    const auto add = [&](std::string_view name, std::string_view summary, auto run) {
        commands.push_back({name, summary, kScenarioFlags, run});
    };
    add("enqueue", "measure the cost and the latency of queen.enqueue", enqueued);
    add("mesh", "compare two brokers with no mesh, a TCP mesh and LISTEN/NOTIFY", meshed);
    add("parked", "measure the memory, statements and wake-ups of parked pops", parked);
    add("timers", "measure timer lateness and a burst of due timers", timed);
    add("vacuum", "measure autovacuum on the timer table under a steady load", vacuumed);
    return commands;
}

void print_overview(std::ostream& out, const std::vector<Command>& commands) {
    out << "Usage: queen-bench COMMAND [options]\n\n" << std::left;
    for (const Command& command : commands) {
        out << "  " << std::setw(9) << command.name << command.summary << "\n";
    }
    out << "\nRun queen-bench COMMAND --help to list the options of a command.\n";
}

void print_help(const Command& command) {
    std::cout << "queen-bench " << command.name << (command.operand.empty() ? "" : " ")
              << command.operand << ": " << command.summary
              << "\n\nOptions, with defaults in parentheses:\n"
              << std::left;
    for (const Flag& flag : command.flags) {
        std::cout << "  --" << std::setw(22)
                  << std::string(flag.name).append(" ").append(flag.value) << flag.meaning << "\n";
    }
}

int run(const Command& command, const std::vector<std::string>& words) {
    const auto arguments = Arguments::parse(words, command.flags);
    if (!arguments) {
        return usage_error(arguments.error());
    }
    if (arguments->has("help")) {
        print_help(command);
        return 0;
    }
    const std::size_t expected = command.operand.empty() ? 1 : 2;
    if (arguments->words().size() != expected || arguments->words().front() != command.name) {
        throw std::invalid_argument(
            "expected " +
            (expected == 1 ? "one command"
                           : std::string(command.name) + " " + std::string(command.operand)) +
            " followed by options; see --help");
    }
    raise_descriptor_limit();
    return command.run(*arguments);
}

} // namespace

int main(int argc, char** argv) {
    queen::pluginhost::isolation::enable(argc, argv);
    const std::vector<std::string> words(argv + 1, argv + argc);
    if (!words.empty() && (words.front() == "--version" || words.front() == "-V")) {
        std::cout << "queen-bench " << queen::app::version() << "\n";
        return 0;
    }
    const std::vector<Command> commands = all_commands();
    try {
        for (const std::string_view word : words) { // options may precede the command
            if (const auto found = std::ranges::find(commands, word, &Command::name);
                found != commands.end()) {
                return run(*found, words);
            }
        }
    } catch (const std::invalid_argument& error) {
        return usage_error({queen::Errc::invalid_argument, error.what()});
    } catch (const std::exception& error) {
        std::cerr << "queen-bench: " << error.what() << "\n";
        return 1;
    }
    const bool help = std::ranges::count(words, "--help") > 0;
    print_overview(help ? std::cout : std::cerr, commands);
    return help ? 0 : 2;
}
