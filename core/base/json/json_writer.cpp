#include "base/assert.hpp"
#include "base/json/json.hpp"
#include "base/json/json_plain.hpp"
#include "base/text/text.hpp"

#include <array>
#include <charconv>
#include <cmath>
#include <utility>

namespace queen::json {
namespace {

constexpr std::string_view kReplacement = "\xEF\xBF\xBD"; // U+FFFD

void append_escape(std::string& out, unsigned char c) {
    switch (c) {
    case '"':
        out += "\\\"";
        return;
    case '\\':
        out += "\\\\";
        return;
    case '\b':
        out += "\\b";
        return;
    case '\f':
        out += "\\f";
        return;
    case '\n':
        out += "\\n";
        return;
    case '\r':
        out += "\\r";
        return;
    case '\t':
        out += "\\t";
        return;
    }
    constexpr char kDigits[] = "0123456789abcdef";
    out += "\\u00";
    out += kDigits[c >> 4];
    out += kDigits[c & 15];
}

void append_quoted(std::string& out, std::string_view text) {
    out += '"';
    std::size_t at = 0;
    while (at < text.size()) {
        const std::size_t end = skip_plain(text, at);
        out.append(text.data() + at, end - at);
        at = end;
        if (at == text.size()) {
            break;
        }
        const auto c = static_cast<unsigned char>(text[at]);
        if (c < 0x80) {
            append_escape(out, c);
            ++at;
        } else if (const std::size_t length = utf8_length(text.substr(at)); length > 0) {
            out.append(text, at, length);
            at += length;
        } else {
            out += kReplacement;
            ++at;
        }
    }
    out += '"';
}

} // namespace

void Writer::separate() {
    if (!std::exchange(after_key_, false) && depth_ > 0 && !first_) {
        out_ += ',';
    }
    first_ = false;
}

Writer& Writer::open(char bracket) {
    separate();
    out_ += bracket;
    ++depth_;
    first_ = true;
    return *this;
}

Writer& Writer::close(char bracket) {
    QUEEN_ASSERT(depth_ > 0 && !after_key_, "a container ends that was not begun or lacks a value");
    out_ += bracket;
    --depth_;
    first_ = false;
    return *this;
}

Writer& Writer::begin_object() {
    return open('{');
}

Writer& Writer::end_object() {
    return close('}');
}

Writer& Writer::begin_array() {
    return open('[');
}

Writer& Writer::end_array() {
    return close(']');
}

Writer& Writer::key(std::string_view name) {
    separate();
    append_quoted(out_, name);
    out_ += ':';
    after_key_ = true;
    return *this;
}

Writer& Writer::string(std::string_view value) {
    separate();
    append_quoted(out_, value);
    return *this;
}

Writer& Writer::integer(std::int64_t value) {
    separate();
    std::array<char, 20> digits; // "-9223372036854775808"
    const auto written = std::to_chars(digits.data(), digits.data() + digits.size(), value);
    out_.append(digits.data(), written.ptr);
    return *this;
}

Writer& Writer::number(double value) {
    QUEEN_ASSERT(std::isfinite(value), "JSON has no infinity and no NaN");
    separate();
    std::array<char, 32> digits; // the shortest text that reads back equal: at most 24 characters
    const auto written = std::to_chars(digits.data(), digits.data() + digits.size(), value);
    out_.append(digits.data(), written.ptr);
    return *this;
}

Writer& Writer::boolean(bool value) {
    separate();
    out_ += value ? "true" : "false";
    return *this;
}

Writer& Writer::null() {
    separate();
    out_ += "null";
    return *this;
}

Writer& Writer::raw(std::string_view json) {
    separate();
    out_ += json;
    return *this;
}

std::string quoted(std::string_view text) {
    std::string out;
    out.reserve(text.size() + 2);
    append_quoted(out, text);
    return out;
}

} // namespace queen::json
