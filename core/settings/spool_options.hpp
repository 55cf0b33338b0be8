#pragma once
#include "settings/table.hpp"

#include <span>

namespace queen::settings {

class Layers;

/// The options of the disk spool.
std::span<const Option> spool_options();
/// Resolves the defaults that depend on `data` and on the environment.
void resolve_spool(Layers& layers, const Environment& env);

} // namespace queen::settings
