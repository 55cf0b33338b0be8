// Decides whether the broker requires tokens. It never serves strangers by accident: a set-up that
// is public or half finished prevents startup, unless it states `auth.enabled: false`.
#pragma once
#include "settings/layers.hpp"

namespace queen::settings {

/// Checks the keys and the listening address, and replaces each `auto` of the section `auth`.
/// @param in_file auth.enabled before the environment was read
void resolve_authentication(Layers& layers, const Held& in_file);

} // namespace queen::settings
