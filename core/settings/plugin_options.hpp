// The options that load plugins and assign queues to candidate sources.
#pragma once
#include "settings/table.hpp"

namespace queen::settings {

class Layers;

std::span<const Option> plugin_options();

/// Merges extra_plugins into plugins, and checks that the candidates section names only those.
void resolve_plugins(Layers& layers);
/// Replaces `auto` in candidates.keyed, which may add a plugin. Needs the plugins and their
/// folders.
void resolve_keyed_source(Layers& layers);

} // namespace queen::settings
