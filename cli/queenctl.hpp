#pragma once
#include "cli/terminal.hpp"

#include <span>
#include <string>
#include <string_view>

namespace queen::ctl {

/// Runs one command line (without the program's name).
Exit run(std::span<const std::string> words, Terminal& terminal);

} // namespace queen::ctl
