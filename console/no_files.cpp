// Replaces the generated source when QUEEN_BUILD_CONSOLE is off.
#include "console_files.hpp"

std::string_view queen::console::file(std::string_view /*path*/) {
    return {};
}
