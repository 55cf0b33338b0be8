#include "sqs/protocol/characters.hpp"

#include "base/text/text.hpp"

#include <algorithm>

namespace queen::sqs {

std::size_t allowed_prefix(std::string_view text) noexcept {
    std::size_t at = 0;
    while (at < text.size()) {
        const auto byte = static_cast<unsigned char>(text[at]);
        if ((byte >= ' ' && byte < 0x80) || byte == '\t' || byte == '\n' || byte == '\r') {
            ++at;
            continue;
        }
        const auto character = text.substr(at, utf8_length(text.substr(at)));
        if (character.size() < 2 || character == "\xef\xbf\xbe" || character == "\xef\xbf\xbf") {
            break;
        }
        at += character.size();
    }
    return at;
}

std::string to_allowed_text(std::string_view text) {
    std::string allowed;
    while (true) {
        const std::size_t length = allowed_prefix(text);
        allowed += text.substr(0, length);
        text.remove_prefix(length);
        if (text.empty()) {
            return allowed;
        }
        allowed += "\xef\xbf\xbd";
        text.remove_prefix(std::max<std::size_t>(utf8_length(text), 1));
    }
}

bool is_identifier(std::string_view text) noexcept {
    constexpr std::size_t kMaxLength = 80;
    return !text.empty() && text.size() <= kMaxLength && std::ranges::all_of(text, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '-' || c == '_';
    });
}

} // namespace queen::sqs
