#pragma once
#include "commands.hpp"

namespace queen::bench::replay {

Command record_command();

} // namespace queen::bench::replay
