#pragma once
#include "settings/table.hpp"

#include <span>

namespace queen::settings {

/// The options of timers.
std::span<const Option> timer_options();

} // namespace queen::settings
