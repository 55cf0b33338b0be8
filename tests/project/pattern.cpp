#include "project/pattern.hpp"

#include <Poco/RegularExpression.h>

namespace queen::project {

std::vector<Match> matches(const std::string& text, const std::string& pattern) {
    using Regex = Poco::RegularExpression;
    const Regex expression(pattern, Regex::RE_MULTILINE);
    std::vector<Match> found;
    Regex::MatchVec groups;
    for (std::size_t at = 0; expression.match(text, at, groups, Regex::RE_NOTEMPTY) > 0;
         at = groups[0].offset + groups[0].length) {
        Match& match = found.emplace_back(Match{groups[0].offset, {}});
        for (const auto& group : groups) {
            match.groups.push_back(group.length == 0 ? ""
                                                     : text.substr(group.offset, group.length));
        }
    }
    return found;
}

} // namespace queen::project
