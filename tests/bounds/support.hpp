#pragma once
#include "harness/api.hpp"
#include "harness/eventually.hpp"
#include "support/exposition.hpp"

#include <random>
#include <string>

namespace queen::test {

inline constexpr std::size_t kMiB = 1 << 20;

/// A JSON string of about `bytes` characters, of which compression saves only a quarter.
inline std::string random_payload(std::size_t bytes) {
    static std::mt19937 random(1);
    constexpr std::string_view kDigits =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    std::string text(bytes, '"');
    for (std::size_t i = 1; i + 1 < bytes; ++i) {
        text[i] = kDigits[random() % kDigits.size()];
    }
    return text;
}

inline double metric(Api& api, const std::string& series) {
    return parse_exposition(api.http.get("/metrics/prometheus").body).by_series.at(series);
}

inline std::size_t occurrences(std::string_view text, std::string_view part) {
    std::size_t count = 0;
    for (auto at = text.find(part); at != text.npos; at = text.find(part, at + 1)) {
        ++count;
    }
    return count;
}

} // namespace queen::test
