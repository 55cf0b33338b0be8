#pragma once
#include "settings/settings.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace queen::app {

/// Lowers the default sizes of the caches and buffers to their share of `memory`, in bytes. A size
/// that the operator has set stays.
/// @return a log line for each size that was lowered
std::vector<std::string> fit_defaults_to_memory(settings::Loaded& loaded, std::uint64_t memory);

} // namespace queen::app
