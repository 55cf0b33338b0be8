// Paths in the checkout and in its build. Only paths.cpp is compiled with their locations, so that
// checkouts in different folders share every other object in the compiler cache.
#pragma once

#include <string>
#include <string_view>

namespace queen {

/// The absolute path of a file in the checkout, or of its root.
std::string source_path(std::string_view relative = {});

/// The absolute path of a file in the build folder, or of that folder.
std::string build_path(std::string_view relative = {});

} // namespace queen
