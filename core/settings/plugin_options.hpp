// The options that load plugins and assign queues to candidate sources.
#pragma once
#include "settings/table.hpp"

namespace queen::settings {

class Layers;

std::span<const Option> plugin_options();

/// Merges extra_plugins into plugins, and checks that the candidates section names only those.
void resolve_plugins(Layers& layers);

} // namespace queen::settings
