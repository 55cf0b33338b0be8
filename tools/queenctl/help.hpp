// How commands are spelled, grouped and described.
#pragma once
#include "queenctl/command.hpp"

namespace queen::ctl {

/// A noun and a verb, if the command's own name is not of that pattern. Both spellings work.
std::string_view preferred_name(const Command& command);
/// By either spelling. @return null if there is none
const Command* find_command(std::string_view name);

void print_overview(std::ostream& out);
/// @param name as the user has spelled it
void print_help(std::ostream& out, const Command& command, std::string_view name);

} // namespace queen::ctl
