#pragma once
#include "cli/arguments.hpp"

namespace queen::bench {

struct Command {
    std::string_view name;
    std::string_view summary;
    std::vector<ctl::Flag> flags;
    /// @return the exit status @throws std::invalid_argument for a usage error
    int (*run)(const ctl::Arguments& arguments);
    std::string_view operand{}; ///< the name of the word that must follow the command, if any
};

/// The commands that are built on the load generator.
std::vector<Command> load_commands();

std::vector<std::string> split(const std::string& comma_separated);

} // namespace queen::bench
