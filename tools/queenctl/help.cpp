#include "queenctl/help.hpp"

#include <algorithm>
#include <ostream>

namespace queen::ctl {
namespace {

constexpr std::pair<std::string_view, std::string_view> kPreferredNames[] = {
    {"jobs", "jobs list"},
    {"job", "jobs show"},
    {"job-retry", "jobs retry"},
    {"job-cancel", "jobs cancel"},
    {"job-signal", "jobs signal"},
    {"job-send", "jobs send"},
    {"job-log", "jobs log"},
    {"job-children", "jobs children"},
    {"remove-waiting", "jobs remove"},
    {"task-stats", "tasks stats"},
    {"queues", "queues list"},
    {"queue", "queues show"},
    {"depth", "queues depth"},
    {"configure", "queues configure"},
    {"pause", "queues pause"},
    {"resume", "queues resume"},
    {"purge", "queues purge"},
    {"delete", "queues delete"},
    {"workers", "workers list"},
    {"schedules", "schedules list"},
    {"limits", "limits show"},
    {"top-keys", "limits top-keys"},
    {"seek", "groups seek"},
    {"subscription", "groups subscribe"},
    {"messages", "messages list"},
    {"tail", "messages tail"}};

struct HelpSection {
    std::string_view title;
    /// Of commands. A noun also stands for the commands that start with it.
    std::vector<std::string_view> names;
};

std::vector<HelpSection> help_sections() {
    return {{"See what is happening", {"why", "overview", "workers", "task-stats", "failures"}},
            {"Find and repair jobs",
             {"jobs", "job", "job-retry", "job-cancel", "remove-waiting", "job-signal", "job-send",
              "job-log", "job-children", "retrying", "dlq"}},
            {"Manage queues",
             {"queues", "queue", "depth", "configure", "pause", "resume", "purge", "delete",
              "namespaces", "tasks"}},
            {"Limit and weigh keys", {"limits", "top-keys"}},
            {"Run work later", {"schedules", "timers"}},
            {"Send and read messages", {"push", "pop", "ack", "lease", "messages", "tail"}},
            {"Manage consumer groups", {"groups", "seek", "subscription", "lagging"}},
            {"Operate the broker",
             {"health", "doctor", "maintenance", "reload", "mesh", "spool", "stats", "backup",
              "restore", "compact", "freeze", "unfreeze"}},
            {"Configure and extend it", {"config", "candidates", "plugin", "complete"}}};
}

std::string synopsis_of(const Command& command) {
    return "  " + std::string(preferred_name(command)) + " " + std::string(command.words);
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

std::string_view preferred_name(const Command& command) {
    for (const auto& [name, preferred] : kPreferredNames) {
        if (name == command.name) {
            return preferred;
        }
    }
    return command.name;
}

const Command* find_command(std::string_view name) {
    const auto found = std::ranges::find_if(commands(), [&](const Command& command) {
        return command.name == name || preferred_name(command) == name;
    });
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

void print_help(std::ostream& out, const Command& command, std::string_view name) {
    out << "Usage: queenctl " << name << (command.words.empty() ? "" : " ") << command.words
        << (command.flags.empty() ? "" : " [OPTIONS]") << "\n\n"
        << command.summary << "\n";
    if (preferred_name(command) != command.name) {
        out << "Also spelled: queenctl "
            << (name == command.name ? preferred_name(command) : command.name) << "\n";
    }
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
