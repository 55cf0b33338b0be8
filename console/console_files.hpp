#pragma once
#include <string_view>

namespace queen::console {

/// Returns an embedded file of the web console, such as "index.html", or "" for an unknown path.
/// build.mjs generates the definition.
std::string_view file(std::string_view path);

} // namespace queen::console
