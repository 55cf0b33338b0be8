// The characters that SQS allows in a message. They are those of XML 1.0.
#pragma once
#include <string>
#include <string_view>

namespace queen::sqs {

/// The length of the longest prefix that is UTF-8 and has only allowed characters.
std::size_t allowed_prefix(std::string_view text) noexcept;

inline bool is_allowed_text(std::string_view text) noexcept {
    return allowed_prefix(text) == text.size();
}

/// Replaces each other character or stray byte with U+FFFD.
std::string to_allowed_text(std::string_view text);

/// Whether the text is 1 to 80 letters, digits, hyphens and underscores.
bool is_identifier(std::string_view text) noexcept;

} // namespace queen::sqs
