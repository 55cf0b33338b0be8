// Identifies what a loaded plugin does, so that brokers can compare their plugins.
#pragma once
#include "pluginhost/library.hpp"
#include "pluginhost/options.hpp"

#include <string>

namespace queen::pluginhost {

/// A digest of the library and its options. It leaves out the plugin's name, the paths of files,
/// and options that are inherited or have their default, so an upgrade does not change it.
std::string content_of(const Library& library, const OptionValues& options);

} // namespace queen::pluginhost
