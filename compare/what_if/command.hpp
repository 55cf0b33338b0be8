#pragma once
#include "commands.hpp"

namespace queen::bench::what_if {

Command command();

} // namespace queen::bench::what_if
