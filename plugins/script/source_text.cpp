#include "source_text.hpp"

#include <algorithm>
#include <cctype>

namespace queen::script {
namespace {

constexpr auto kNone = std::string_view::npos;

/// The length of the long bracket at the start, such as `[==[text]==]`; 0 if there is none.
std::size_t long_bracket_length(std::string_view text) {
    const std::size_t second = text.find_first_not_of('=', 1);
    if (!text.starts_with('[') || second == kNone || text[second] != '[') {
        return 0;
    }
    const std::string closing = "]" + std::string(second - 1, '=') + "]";
    const std::size_t end = text.find(closing, second + 1);
    return end == kNone ? text.size() : end + closing.size();
}

std::size_t quoted_length(std::string_view text) {
    std::size_t at = 1;
    while (at < text.size() && text[at] != text[0]) {
        at += text[at] == '\\' ? 2U : 1U;
    }
    return std::min(at + 1, text.size());
}

/// How often a word occurs, up to 2.
int count_words(std::string_view text, std::string_view word) {
    const auto continues = [&](std::size_t at) {
        return at < text.size() &&
               (std::isalnum(static_cast<unsigned char>(text[at])) != 0 || text[at] == '_');
    };
    int count = 0;
    for (auto at = text.find(word); at != kNone && count < 2; at = text.find(word, at + 1)) {
        count += continues(at - 1) || continues(at + word.size()) ? 0 : 1;
    }
    return count;
}

} // namespace

SourceText::SourceText(std::string_view text) {
    for (std::size_t length = 0; !text.empty(); text.remove_prefix(length)) {
        if (!text.starts_with("--")) {
            length = text[0] == '"' || text[0] == '\''
                         ? quoted_length(text)
                         : std::max<std::size_t>(text[0] == '[' ? long_bracket_length(text) : 0, 1);
            without_line_comments_ += text.substr(0, length);
            without_comments_ += text.substr(0, length);
        } else if (const std::size_t block = long_bracket_length(text.substr(2)); block > 0) {
            length = 2 + block;
            without_line_comments_ += text.substr(0, length);
            without_comments_ += ' ';
        } else {
            length = std::min(text.find_first_of("\r\n"), text.size());
        }
    }
}

bool SourceText::names_once(std::string_view name) const {
    return count_words(without_line_comments_, name) == 1;
}

bool SourceText::contains(std::string_view part) const {
    return without_comments_.find(part) != kNone;
}

bool SourceText::declares_local_function(std::string_view name) const {
    return count_words(without_comments_, "local function " + std::string(name)) > 0;
}

} // namespace queen::script
