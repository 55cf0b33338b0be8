#pragma once
#include <string_view>

namespace queen::ctl {

/// The text of a file in sdk/templates, such as "mesh.c"; empty if there is none.
std::string_view plugin_example(std::string_view file);

} // namespace queen::ctl
