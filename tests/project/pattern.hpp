// Searches text with PCRE. std::regex needs over a minute for the source tree at -O0.
#pragma once
#include <string>
#include <vector>

namespace queen::project {

struct Match {
    std::size_t position;
    std::vector<std::string> groups;

    /// Group 0 is the whole match. A group that did not take part is empty.
    std::string operator[](std::size_t group) const {
        return group < groups.size() ? groups[group] : "";
    }
};

/// All non-empty matches of `pattern`. ^ and $ match at line breaks.
std::vector<Match> matches(const std::string& text, const std::string& pattern);

} // namespace queen::project
