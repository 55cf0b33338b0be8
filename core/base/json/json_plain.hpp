// The inner loop of the JSON reader and writer.
#pragma once
#include <cstdint>
#include <cstring>
#include <string_view>

namespace queen::json {

/// The position of the first byte from `at` on that needs attention in a string: a quote, a
/// backslash, a control character or a byte outside ASCII. The size of the text if there is none.
inline std::size_t skip_plain(std::string_view text, std::size_t at) noexcept {
    constexpr std::uint64_t kEach = 0x0101010101010101;
    for (std::uint64_t word = 0; at + sizeof word <= text.size(); at += sizeof word) {
        std::memcpy(&word, text.data() + at, sizeof word);
        // Each subtraction sets the top bit of an ASCII byte that is below the subtrahend.
        const std::uint64_t found = word | (word - kEach * ' ') | ((word ^ kEach * '"') - kEach) |
                                    ((word ^ kEach * '\\') - kEach);
        if ((found & kEach * 0x80) != 0) {
            break;
        }
    }
    for (; at < text.size(); ++at) {
        const auto byte = static_cast<unsigned char>(text[at]);
        if (byte < ' ' || byte >= 0x80 || byte == '"' || byte == '\\') {
            break;
        }
    }
    return at;
}

} // namespace queen::json
