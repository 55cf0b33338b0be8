#pragma once
#include "settings/table.hpp"

#include <span>

namespace queen::settings {

/// The options of the time series and of traces.
std::span<const Option> analytics_options();

} // namespace queen::settings
