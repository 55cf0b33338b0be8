#pragma once
#include "base/text/text.hpp"

#include <algorithm>

namespace queen {

/// Makes any bytes safe for a log, a terminal or PostgreSQL. A newline becomes `\n`. Invalid UTF-8
/// and the other characters that affect a display become spaces.
inline std::string one_line(std::string_view text) {
    std::string line;
    while (!text.empty()) {
        const std::string_view character = text.substr(0, utf8_length(text));
        const bool is_safe = !character.empty() && !affects_display(code_point_of(character));
        line += is_safe ? character : character == "\n" ? "\\n" : " ";
        text.remove_prefix(std::max<std::size_t>(character.size(), 1));
    }
    return line;
}

} // namespace queen
