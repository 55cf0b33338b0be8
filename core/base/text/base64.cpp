#include "base/text/base64.hpp"

#include "base/assert.hpp"

#include <openssl/evp.h>

#include <algorithm>
#include <limits>

namespace queen {
namespace {

/// OpenSSL counts in int. The largest request body is 1 GiB.
constexpr std::size_t kMaxBase64Bytes = std::numeric_limits<int>::max();

/// Runs an OpenSSL block function. @return whether it filled `out` exactly
bool convert(decltype(EVP_EncodeBlock) function, std::string_view in, std::string& out) {
    return function(reinterpret_cast<unsigned char*>(out.data()),
                    reinterpret_cast<const unsigned char*>(in.data()),
                    static_cast<int>(in.size())) == std::ssize(out);
}

void replace(std::string& text, char from, char to) {
    for (auto at = text.find(from); at != std::string::npos; at = text.find(from, at + 1)) {
        text[at] = to;
    }
}

} // namespace

std::string to_base64(std::string_view bytes) {
    std::string text((bytes.size() + 2) / 3 * 4, '\0');
    QUEEN_ASSERT(text.size() <= kMaxBase64Bytes, "too many bytes for base64");
    convert(EVP_EncodeBlock, bytes, text); // also rewrites the string's terminating NUL
    return text;
}

// OpenSSL skips white space at both ends, which shortens its output, and reads any '=' as zero
// bits.
std::optional<std::string> from_base64(std::string_view text) {
    if (text.empty()) {
        return std::string();
    }
    const std::string_view padding = text.substr(std::min(text.find('='), text.size()));
    if (text.size() % 4 != 0 || text.size() > kMaxBase64Bytes ||
        !(padding.empty() || padding == "=" || padding == "==")) {
        return std::nullopt;
    }
    std::string bytes(text.size() / 4 * 3, '\0');
    const std::size_t size = bytes.size() - padding.size();
    if (!convert(EVP_DecodeBlock, text, bytes) ||
        bytes.find_first_not_of('\0', size) != std::string::npos) { // unused bits must be zero
        return std::nullopt;
    }
    bytes.resize(size);
    return bytes;
}

std::string to_base64url(std::string_view bytes) {
    std::string text = to_base64(bytes);
    text.erase(text.find_last_not_of('=') + 1);
    replace(text, '+', '-');
    replace(text, '/', '_');
    return text;
}

std::optional<std::string> from_base64url(std::string_view text) {
    for (const char foreign : {'+', '/', '='}) {
        if (text.contains(foreign)) {
            return std::nullopt;
        }
    }
    std::string standard((text.size() + 3) / 4 * 4, '=');
    text.copy(standard.data(), text.size());
    replace(standard, '-', '+');
    replace(standard, '_', '/');
    return from_base64(standard);
}

} // namespace queen
