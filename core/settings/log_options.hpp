// The options of the log.
#pragma once
#include "settings/table.hpp"

#include <span>

namespace queen::settings {

std::span<const Option> log_options();

} // namespace queen::settings
