// The scanning functions rely on valid JSON: they only look for the end of a token.
#include "http/parsing/body_value.hpp"

#include "base/text/text.hpp"
#include "http/parsing/request_check.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>

namespace queen::http {
namespace {

using json::Kind;

constexpr std::string_view kWhiteSpace = " \t\r\n";

bool is_separator(char c) {
    return static_cast<unsigned char>(c) <= ' ' || c == ',' || c == ':';
}

/// @param at the opening quote
const char* end_of_string(const char* at, const char* end) {
    for (;;) {
        ++at;
        at = static_cast<const char*>(std::memchr(at, '"', static_cast<std::size_t>(end - at)));
        const char* backslashes = at;
        while (backslashes[-1] == '\\') {
            --backslashes;
        }
        if ((at - backslashes) % 2 == 0) {
            return at + 1;
        }
    }
}

/// @param at the opening bracket
const char* end_of_container(const char* at, const char* end) {
    int depth = 0;
    do {
        if (*at == '"') {
            at = end_of_string(at, end);
        } else {
            depth += *at == '{' || *at == '[' ? 1 : 0;
            depth -= *at == '}' || *at == ']' ? 1 : 0;
            ++at;
        }
    } while (depth > 0);
    return at;
}

/// Removes the next name or value from `text` and returns it. Returns "" if there is none.
std::string_view take_value(std::string_view& text) {
    const char* end = text.data() + text.size();
    const char* first = std::find_if_not(text.data(), end, is_separator);
    if (first == end) {
        return {};
    }
    const char* last = *first == '"'                    ? end_of_string(first, end)
                       : *first == '{' || *first == '[' ? end_of_container(first, end)
                                                        : std::find_if(first, end, is_separator);
    text = {last, end};
    return {first, last};
}

std::string_view without_delimiters(std::string_view bytes) {
    return bytes.substr(1, bytes.size() - 2);
}

/// Removes the hex digits of a \u escape from `text`, and a second escape if they form a pair.
unsigned take_code_point(std::string_view& text) {
    const auto take_unit = [&text] {
        unsigned unit = 0;
        std::from_chars(text.data(), text.data() + 4, unit, 16);
        text.remove_prefix(4);
        return unit;
    };
    const unsigned first = take_unit();
    if (first < 0xD800 || first > 0xDBFF) {
        return first;
    }
    text.remove_prefix(2);
    return 0x10000 + ((first - 0xD800) << 10) + (take_unit() - 0xDC00);
}

void append_utf8(std::string& out, unsigned code_point) {
    constexpr std::array<unsigned, 4> kLeadBits{0x00, 0xC0, 0xE0, 0xF0};
    unsigned more = code_point < 0x80 ? 0 : code_point < 0x800 ? 1 : code_point < 0x10000 ? 2 : 3;
    out += static_cast<char>(kLeadBits[more] | (code_point >> (6 * more)));
    while (more-- > 0) {
        out += static_cast<char>(0x80 | ((code_point >> (6 * more)) & 0x3F));
    }
}

std::string unescape(std::string_view text) {
    constexpr std::string_view kLetters = "\"\\/bfnrt";
    constexpr std::string_view kMeanings = "\"\\/\b\f\n\r\t";
    auto at = text.find('\\');
    if (at == std::string_view::npos) {
        return std::string(text);
    }
    std::string out;
    out.reserve(text.size());
    for (; at != std::string_view::npos; at = text.find('\\')) {
        out.append(text.substr(0, at));
        const char letter = text[at + 1];
        text.remove_prefix(at + 2);
        if (letter == 'u') {
            append_utf8(out, take_code_point(text));
        } else {
            out += kMeanings[kLetters.find(letter)];
        }
    }
    out.append(text);
    return out;
}

} // namespace

Result<BodyValue> BodyValue::parse(std::string_view text, RequestCheck* check) {
    if (auto valid = check != nullptr ? check->check_body(text) : json::check(text); !valid) {
        return fail(std::move(valid.error()));
    }
    text.remove_prefix(text.find_first_not_of(kWhiteSpace));
    return BodyValue(text.substr(0, text.find_last_not_of(kWhiteSpace) + 1));
}

Result<BodyValue> BodyValue::parse_object(std::string_view text, RequestCheck* check) {
    auto root = parse(text, check);
    if (root && !root->is(Kind::object)) {
        return fail(Errc::invalid_argument, "the body is not an object");
    }
    return root;
}

Kind BodyValue::kind() const noexcept {
    if (!exists()) {
        return Kind::missing;
    }
    switch (bytes_.front()) {
    case '"':
        return Kind::string;
    case '{':
        return Kind::object;
    case '[':
        return Kind::array;
    case 'n':
        return Kind::null;
    case 't':
    case 'f':
        return Kind::boolean;
    default:
        return Kind::number;
    }
}

std::string BodyValue::text() const {
    return is(Kind::string) ? unescape(without_delimiters(bytes_)) : std::string();
}

std::optional<bool> BodyValue::boolean() const noexcept {
    return is(Kind::boolean) ? std::optional(bytes_ == "true") : std::nullopt;
}

std::optional<std::int64_t> BodyValue::integer() const {
    if (const auto plain = parse_int(bytes_); plain || !is(Kind::number)) {
        return plain;
    }
    return json::Document::parse(bytes_)->root().integer();
}

std::optional<double> BodyValue::number() const noexcept {
    double value = 0;
    const auto read = std::from_chars(bytes_.data(), bytes_.data() + bytes_.size(), value);
    return is(Kind::number) && read.ec == std::errc() ? std::optional(value) : std::nullopt;
}

std::string BodyValue::compact(Escapes escapes) const {
    std::string out;
    out.reserve(bytes_.size());
    for (std::string_view rest = bytes_; !rest.empty();) {
        if (rest.front() != '"') {
            if (rest.front() > ' ') {
                out += rest.front();
            }
            rest.remove_prefix(1);
        } else if (escapes == Escapes::keep) {
            out += take_value(rest);
        } else {
            out += json::quoted(BodyValue(take_value(rest)).text());
        }
    }
    return out;
}

BodyValue BodyValue::operator[](std::string_view name) const {
    BodyValue found;
    for (const Child& member : is(Kind::object) ? *this : BodyValue()) {
        if (member.name == name) {
            found = member.value;
        }
    }
    return found;
}

bool BodyValue::has_more_children_than(std::size_t limit) const {
    Iterator child(*this);
    while (child != end() && (*child).index < limit) {
        ++child;
    }
    return child != end();
}

BodyValue::Iterator BodyValue::begin() const {
    return Iterator(*this);
}

BodyValue::Iterator::Iterator(BodyValue parent) : named_(parent.is(Kind::object)) {
    if (named_ || parent.is(Kind::array)) {
        rest_ = without_delimiters(parent.bytes());
        read_child();
    }
}

BodyValue::Iterator& BodyValue::Iterator::operator++() {
    ++child_.index;
    read_child();
    return *this;
}

void BodyValue::Iterator::read_child() {
    if (const auto name = named_ ? take_value(rest_) : std::string_view(); !name.empty()) {
        child_.name = without_delimiters(name);
        if (child_.name.contains('\\')) {
            decoded_name_ = unescape(child_.name);
            child_.name = decoded_name_;
        }
    }
    child_.value = BodyValue(take_value(rest_));
}

} // namespace queen::http
