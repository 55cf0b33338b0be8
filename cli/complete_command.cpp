// Supplies the words for the shell scripts in packaging/completion.
#include "cli/help.hpp"

#include <algorithm>
#include <ostream>
#include <set>
#include <utility>

namespace queen::ctl {
namespace {

/// The candidates for the word that follows `typed`.
std::set<std::string> candidates_after(std::span<const std::string> typed, bool option) {
    std::string path; // the words that are not options, each followed by a space
    std::vector<Flag> flags(global_flags().begin(), global_flags().end());
    bool in_value = false;
    for (const std::string& word : typed) {
        if (std::exchange(in_value, false)) {
            continue;
        }
        if (word.starts_with("--")) {
            const auto flag =
                std::ranges::find(flags, std::string_view(word).substr(2), &Flag::name);
            in_value = flag != flags.end() && !flag->value.empty();
        } else if (word != "help" || !path.empty()) {
            if (const Command* command = find_command(path + word)) {
                flags.resize(global_flags().size());
                flags.insert(flags.end(), command->flags.begin(), command->flags.end());
            }
            path += word + " ";
        }
    }
    if (in_value) {
        return {};
    }
    std::set<std::string> found;
    if (typed.empty()) {
        found.emplace(option ? "--version" : "help");
    }
    if (option) {
        found.emplace("--help");
        for (const Flag& flag : flags) {
            found.insert("--" + std::string(flag.name));
        }
        return found;
    }
    for (const Command& command : commands()) {
        if (command.name.starts_with(path)) {
            const auto rest = command.name.substr(path.size());
            found.emplace(rest.substr(0, rest.find(' ')));
        }
    }
    return found;
}

} // namespace

Result<Exit> complete(Session& session) {
    auto typed = session.arguments.words();
    std::string prefix;
    if (!typed.empty()) {
        prefix = typed.back();
        typed.pop_back();
    }
    for (const std::string& word : candidates_after(typed, prefix.starts_with('-'))) {
        if (word.starts_with(prefix)) {
            session.terminal.out << word << "\n";
        }
    }
    return Exit::ok;
}

} // namespace queen::ctl
