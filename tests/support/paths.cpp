#include "support/paths.hpp"

namespace queen {
namespace {

std::string below(std::string folder, std::string_view relative) {
    if (!relative.empty()) {
        folder.append("/").append(relative);
    }
    return folder;
}

} // namespace

std::string source_path(std::string_view relative) {
    return below(QUEEN_SOURCE_DIR, relative);
}

std::string build_path(std::string_view relative) {
    return below(QUEEN_BUILD_DIR, relative);
}

} // namespace queen
