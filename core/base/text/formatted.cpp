#include "base/text/formatted.hpp"

namespace queen::detail {

std::string vformatted(std::string_view pattern, std::format_args arguments) {
    return std::vformat(pattern, arguments);
}

} // namespace queen::detail
