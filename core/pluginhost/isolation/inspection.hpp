// pluginhost/isolation/inspection.hpp - examines the library of an isolated source without loading
// it into this process.
#pragma once
#include "pluginhost/options.hpp"

namespace queen::pluginhost::isolation {

/// Lets a child load the library. @errors corrupt; the message begins with the path
Result<std::vector<OptionSpec>> read_options(int library, const std::string& path);

} // namespace queen::pluginhost::isolation
