// pluginhost/isolation/inspection.hpp - examines the library of an isolated source without loading
// it into this process.
#pragma once
#include "base/descriptor.hpp"
#include "pluginhost/options.hpp"

namespace queen::pluginhost::isolation {

/// Copies an open file into memory that nothing can change. Every child loads that copy, so a
/// restart runs the code of the last reload, whatever is on disk.
Result<Descriptor> sealed_copy(int file, const std::string& path);

/// Lets a child load the library. @errors corrupt; the message begins with the path
Result<std::vector<OptionSpec>> read_options(int library, const std::string& path);

} // namespace queen::pluginhost::isolation
