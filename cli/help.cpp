#include "cli/help.hpp"

#include <algorithm>
#include <ostream>

namespace queen::ctl {
namespace {

struct HelpSection {
    std::string_view title;
    /// The first words of commands.
    std::vector<std::string_view> names;
};

std::vector<HelpSection> help_sections() {
    return {{"See what is happening", {"why", "overview", "workers", "tasks", "failures"}},
            {"Find and repair jobs", {"jobs", "retrying", "dlq"}},
            {"Manage queues", {"queues", "namespaces"}},
            {"Limit and weigh keys", {"limits"}},
            {"Run work later", {"schedules", "timers"}},
            {"Send and read messages", {"push", "pop", "ack", "lease", "messages"}},
            {"Manage consumer groups", {"groups", "lagging"}},
            {"Operate the broker",
             {"health", "doctor", "maintenance", "reload", "mesh", "spool", "stats", "backup",
              "restore", "compact", "freeze", "unfreeze"}},
            {"Configure and extend it", {"config", "candidates", "plugin", "complete"}}};
}

std::string synopsis_of(const Command& command) {
    return "  " + std::string(command.name) + " " + std::string(command.words);
}

void print_flags(std::ostream& out, std::span<const Flag> flags) {
    std::size_t width = 0;
    const auto left = [](const Flag& flag) {
        return "  --" + std::string(flag.name) +
               (flag.value.empty() ? "" : " " + std::string(flag.value));
    };
    for (const Flag& flag : flags) {
        width = std::max(width, left(flag).size());
    }
    for (const Flag& flag : flags) {
        const std::string start = left(flag);
        out << start << std::string(width - start.size() + 2, ' ') << flag.meaning << "\n";
    }
}

} // namespace

const Command* find_command(std::string_view name) {
    const auto found = std::ranges::find(commands(), name, &Command::name);
    return found == commands().end() ? nullptr : &*found;
}

void print_overview(std::ostream& out) {
    out << "Usage: queenctl [OPTIONS] COMMAND ...\n";
    std::size_t width = 0;
    for (const Command& command : commands()) {
        width = std::max(width, synopsis_of(command).size());
    }
    for (const HelpSection& section : help_sections()) {
        out << "\n" << section.title << ":\n";
        for (const std::string_view name : section.names) {
            for (const Command& command : commands()) {
                if (command.name.substr(0, command.name.find(' ')) == name) {
                    const std::string start = synopsis_of(command);
                    out << start << std::string(width - start.size() + 2, ' ') << command.summary
                        << "\n";
                }
            }
        }
    }
    out << "\nGlobal options:\n";
    print_flags(out, global_flags());
    out << "\n"
           "Run queenctl help COMMAND for details, or queenctl --version for the version.\n"
           "Exit status: 0 success, 1 failure, 2 usage error, 3 broker unreachable, 4 empty pop.\n";
}

void print_help(std::ostream& out, const Command& command) {
    out << "Usage: queenctl " << command.name << (command.words.empty() ? "" : " ") << command.words
        << (command.flags.empty() ? "" : " [OPTIONS]") << "\n\n"
        << command.summary << "\n";
    if (!command.details.empty()) {
        out << "\n" << command.details << "\n";
    }
    if (!command.flags.empty()) {
        out << "\nOptions:\n";
        print_flags(out, command.flags);
    }
    out << "\nGlobal options:\n";
    print_flags(out, global_flags());
}

} // namespace queen::ctl
