// How commands are found, grouped and described.
#pragma once
#include "cli/command.hpp"

namespace queen::ctl {

/// @return null if there is none
const Command* find_command(std::string_view name);

void print_overview(std::ostream& out);
void print_help(std::ostream& out, const Command& command);

} // namespace queen::ctl
