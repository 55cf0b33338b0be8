#include "cli/queenctl.hpp"

#include "app/version.hpp"
#include "cli/help.hpp"
#include "cli/text_table.hpp"
#include "settings/values.hpp"

#include <algorithm>
#include <exception>
#include <ostream>

namespace queen::ctl {
namespace {

Exit complain(Terminal& terminal, std::string_view where, const std::string& message, Exit exit) {
    terminal.err << "queenctl" << (where.empty() ? "" : " ") << where << ": " << printable(message)
                 << "\n";
    return exit;
}

Result<Arguments> parse_for(const Command& command, std::span<const std::string> words) {
    std::vector<Flag> flags(command.flags.begin(), command.flags.end());
    flags.insert(flags.end(), global_flags().begin(), global_flags().end());
    return Arguments::parse(words, flags);
}

/// The command's words taken off the line, wherever options stand. Options' values are skipped by
/// the help of all tables, so a value that is a command's name is not taken for it.
const Command* take_command(std::vector<std::string>& words, std::string& asked) {
    const auto takes_value = [](std::string_view name) {
        const auto global = global_flags();
        return std::ranges::any_of(
            global, [&](const Flag& flag) { return flag.name == name && !flag.value.empty(); });
    };
    std::size_t at = 0;
    while (at < words.size() && words[at].starts_with('-') && words[at] != "-") {
        const bool value =
            words[at].starts_with("--") && takes_value(std::string_view(words[at]).substr(2));
        at += value ? 2 : 1;
    }
    if (at >= words.size()) {
        return nullptr;
    }
    asked = words[at];
    std::size_t count = 1;
    const Command* command = find_command(asked);
    // Two words first: `groups delete` does not show a group named "delete".
    if (at + 1 < words.size()) {
        const std::string both = asked + " " + words[at + 1];
        if (const Command* longer = find_command(both)) {
            command = longer;
            asked = both;
            count = 2;
        }
    }
    if (command != nullptr) {
        const auto first = words.begin() + static_cast<std::ptrdiff_t>(at);
        words.erase(first, first + static_cast<std::ptrdiff_t>(count));
    }
    return command;
}

std::string unknown_command(const std::string& asked) {
    std::vector<std::string> names;
    std::string members;
    for (const Command& command : commands()) {
        names.emplace_back(command.name.substr(0, command.name.find(' ')));
        if (command.name.starts_with(asked + " ")) {
            members += (members.empty() ? "" : ", ") + std::string(command.name);
        }
    }
    if (!members.empty()) {
        return asked + " needs a subcommand: " + members;
    }
    const std::string meant = settings::nearest(asked, names);
    return "unknown command " + settings::shown(asked) +
           (meant.empty() ? "; see queenctl help" : "; did you mean " + meant + "?");
}

Exit help(std::vector<std::string> words, Terminal& terminal) {
    if (words.empty()) {
        print_overview(terminal.out);
        return Exit::ok;
    }
    std::string asked;
    if (const Command* command = take_command(words, asked)) {
        print_help(terminal.out, *command);
        return Exit::ok;
    }
    return complain(terminal, "help", unknown_command(asked), Exit::usage);
}

} // namespace

Exit run(std::span<const std::string> words, Terminal& terminal) {
    std::vector<std::string> rest(words.begin(), words.end());
    if (!rest.empty() && (rest.front() == "--version" || rest.front() == "-V")) {
        terminal.out << "queenctl " << app::version() << "\n";
        return Exit::ok;
    }
    std::vector<std::string> probe = rest;
    if (std::string first; take_command(probe, first) == nullptr && first == "help") {
        rest.erase(rest.begin(), std::ranges::find(rest, "help") + 1);
        return help(std::move(rest), terminal);
    }
    const auto end = std::ranges::find(rest, "--");
    if (std::any_of(rest.begin(), end,
                    [](const std::string& word) { return word == "--help" || word == "-h"; })) {
        std::erase_if(rest,
                      [](const std::string& word) { return word == "--help" || word == "-h"; });
        return help(std::move(rest), terminal);
    }
    std::string asked;
    const Command* command = take_command(rest, asked);
    if (command == nullptr) {
        return complain(terminal, "",
                        asked.empty() ? "a command is missing; see queenctl help"
                                      : unknown_command(asked),
                        Exit::usage);
    }
    auto arguments = parse_for(*command, rest);
    if (!arguments) {
        return complain(terminal, asked, arguments.error().message, Exit::usage);
    }
    Session session{std::move(*arguments), terminal};
    const auto result = command->run(session);
    terminal.out.flush();
    if (result) {
        return *result;
    }
    const Errc code = result.error().code;
    return complain(terminal, asked, result.error().message,
                    code == Errc::invalid_argument ? Exit::usage
                    : code == Errc::unavailable    ? Exit::unreachable
                                                   : Exit::failed);
}

} // namespace queen::ctl
