// The options that load plugins and assign queues to candidate sources.
#pragma once
#include "settings/table.hpp"

namespace queen::settings {

class Layers;

std::span<const Option> plugin_options();

/// Merges extra_plugins into plugins, and checks that candidates.default is one of them.
void resolve_plugins(Layers& layers);
/// Checks the sources of the routes and of keyed queues, and replaces `auto` in candidates.keyed.
/// It may add fairshare, so it needs the plugins and their folders.
void resolve_candidate_sources(Layers& layers);

} // namespace queen::settings
