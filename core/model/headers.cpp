#include "model/headers.hpp"

#include "base/json/json.hpp"

#include <array>
#include <cstdint>

namespace queen {
namespace {

/// The character for each value of two bits. A byte's highest bits come first.
constexpr std::string_view kDigits = " \t\n\r";
constexpr std::size_t kDigitsPerByte = 4;
constexpr std::uint8_t kNotADigit = 4;

constexpr auto kValues = [] {
    std::array<std::uint8_t, 256> values{};
    values.fill(kNotADigit);
    for (std::size_t i = 0; i < kDigits.size(); ++i) {
        values[static_cast<unsigned char>(kDigits[i])] = static_cast<std::uint8_t>(i);
    }
    return values;
}();

constexpr std::string_view kOptionsStart = R"({"queen.job":)", kOptionsEnd = "}\n";

unsigned value_of(char digit) {
    return kValues[static_cast<unsigned char>(digit)];
}

std::string_view without_trailer(std::string_view text) {
    while (!text.empty() && value_of(text.back()) != kNotADigit) {
        text.remove_suffix(1);
    }
    return text;
}

} // namespace

std::string attach_headers(std::string_view payload, std::string_view headers,
                           std::string_view options) {
    std::string both;
    // Headers that look like options get empty ones, and so come back unchanged.
    if (!options.empty() || headers.starts_with(kOptionsStart)) {
        both.append(kOptionsStart).append("{").append(options).append(kOptionsEnd);
        const bool none = headers.find_first_not_of(kDigits, 1) + 1 >= headers.size();
        headers = both.append(none ? "}" : ",").append(none ? "" : headers.substr(1));
    }
    if (headers.empty()) {
        return std::string(payload);
    }
    payload = without_trailer(payload);
    std::string stored(payload.empty() ? "null" : payload);
    std::size_t at = stored.size();
    stored.resize(at + headers.size() * kDigitsPerByte);
    for (const char byte : headers) {
        for (const unsigned shift : {6U, 4U, 2U, 0U}) {
            stored[at++] = kDigits[(static_cast<unsigned char>(byte) >> shift) & 3U];
        }
    }
    return stored;
}

Content detach_headers(std::string_view stored) {
    const std::string_view payload = without_trailer(stored);
    const std::string_view trailer = stored.substr(payload.size());
    if (trailer.empty() || trailer.size() % kDigitsPerByte != 0) {
        return {stored, {}};
    }
    std::string headers(trailer.size() / kDigitsPerByte, '\0');
    const char* digit = trailer.data();
    for (char& byte : headers) {
        byte = static_cast<char>(value_of(digit[0]) << 6U | value_of(digit[1]) << 4U |
                                 value_of(digit[2]) << 2U | value_of(digit[3]));
        digit += kDigitsPerByte;
    }
    // A timer's payload is stored with whatever white space its client sent.
    if (!headers.starts_with('{') || !json::check(headers)) {
        return {stored, {}};
    }
    Content content{payload, std::move(headers)};
    split_options(content);
    return content;
}

void split_options(Content& content) {
    std::string& headers = content.headers;
    const std::size_t first = kOptionsStart.size() + 1;
    if (!headers.starts_with(kOptionsStart) || headers[first - 1] != '{') {
        return;
    }
    const std::size_t end = headers.find(kOptionsEnd, first);
    const std::size_t rest = end + kOptionsEnd.size();
    if (end == std::string::npos || rest == headers.size()) {
        return;
    }
    std::string own = headers[rest] == ',' ? '{' + headers.substr(rest + 1) : "";
    if (own.empty() ? headers[rest] == '}' : json::check(own).has_value()) {
        content.options = headers.substr(first, end - first);
        content.wrapped = true;
        headers = std::move(own);
    }
}

} // namespace queen
