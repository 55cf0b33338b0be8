#pragma once
#include "settings/table.hpp"

#include <span>

namespace queen::settings {

/// The options of segments and their cache, the ack registry and the dedup cache.
std::span<const Option> cache_options();

} // namespace queen::settings
