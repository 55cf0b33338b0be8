// The JSON reader. It validates in one pass, without recursion, and copies a string only if that
// has an escape. docs/internals/decisions.md explains why it is not a library.
//
// The error texts and positions are those of RapidJSON's iterative parser, which clients of earlier
// releases saw. tests/core/base/json/json_differential_test.cpp compares the two.
#include "base/json/json.hpp"

#include "base/json/json_plain.hpp"
#include "base/text/formatted.hpp"
#include "base/text/text.hpp"

#include <rapidjson/encodings.h>
#include <rapidjson/error/en.h>

#include <bitset>
#include <charconv>
#include <limits>

namespace queen::json {
namespace {

/// The lengths in a Document have 32 bits.
constexpr std::size_t kMaxTextBytes = std::numeric_limits<rapidjson::SizeType>::max();
constexpr unsigned kHighSurrogates = 0xD800, kLowSurrogates = 0xDC00, kSurrogatesEnd = 0xE000;

/// Every function that returns false has set `error_`.
class Reader {
public:
    Reader(std::string_view text, Events& events) : text_(text), events_(events) {}

    Result<void> read() {
        if (!document()) {
            return fail(Errc::invalid_argument, error_);
        }
        return {};
    }

private:
    bool document() {
        if (const char c = next_token();
            c == '\0' || c == ']' || c == '}' || c == ',' || c == ':') {
            return reject(rapidjson::kParseErrorDocumentEmpty, at_);
        }
        do {
            if (!descend() || !ascend()) {
                return false;
            }
        } while (depth_ > 0);
        next_token();
        return at_ == text_.size() || reject(rapidjson::kParseErrorDocumentRootNotSingular, at_);
    }

    /// Reads from the start of a value to the end of the first scalar, or up to the closing bracket
    /// of an empty container.
    bool descend() {
        for (char c = next_token(); c == '{' || c == '['; c = next_token()) {
            const bool object = c == '{';
            if (depth_ == kMaxDepth) {
                return reject("Nested too deeply (512 levels are allowed).", at_);
            }
            is_object_[depth_++] = object;
            if (!delivered(object ? events_.begin_object(at_) : events_.begin_array(at_))) {
                return false;
            }
            ++at_;
            if (next_token() == (object ? '}' : ']')) {
                return true;
            }
            if (object && !member_name()) {
                return false;
            }
        }
        return scalar();
    }

    /// Reads from the end of a value to the start of the next, or to the end of the root.
    bool ascend() {
        for (; depth_ > 0; --depth_) {
            const bool object = is_object_[depth_ - 1];
            next_token();
            if (consume(',')) {
                return !object || member_name();
            }
            if (!consume(object ? '}' : ']')) {
                return reject(object ? rapidjson::kParseErrorObjectMissCommaOrCurlyBracket
                                     : rapidjson::kParseErrorArrayMissCommaOrSquareBracket,
                              at_);
            }
            if (!delivered(object ? events_.end_object(at_) : events_.end_array(at_))) {
                return false;
            }
        }
        return true;
    }

    bool member_name() {
        if (next_token() != '"') {
            return reject(rapidjson::kParseErrorObjectMissName, at_);
        }
        if (!string() || !delivered(events_.key(string_))) {
            return false;
        }
        next_token();
        return consume(':') || reject(rapidjson::kParseErrorObjectMissColon, at_);
    }

    bool scalar() {
        const std::size_t begin = at_;
        switch (peek()) {
        case '"':
            return string() && delivered(events_.string(string_, begin, at_));
        case 'n':
            return literal("null") && delivered(events_.null(begin, at_));
        case 't':
            return literal("true") && delivered(events_.boolean(true, begin, at_));
        case 'f':
            return literal("false") && delivered(events_.boolean(false, begin, at_));
        default:
            return number() && delivered(events_.number(since(begin), begin, at_));
        }
    }

    bool literal(std::string_view word) {
        for (const char c : word) {
            if (!consume(c)) {
                return reject(rapidjson::kParseErrorValueInvalid, at_);
            }
        }
        return true;
    }

    bool number() {
        consume('-');
        if (!consume('0') && !digits()) {
            return reject(rapidjson::kParseErrorValueInvalid, at_);
        }
        if (consume('.') && !digits()) {
            return reject(rapidjson::kParseErrorNumberMissFraction, at_);
        }
        if (!consume('e') && !consume('E')) {
            return true;
        }
        if (!consume('+')) {
            consume('-');
        }
        return digits() || reject(rapidjson::kParseErrorNumberMissExponent, at_);
    }

    bool digits() {
        const std::size_t begin = at_;
        while (peek() >= '0' && peek() <= '9') {
            ++at_;
        }
        return at_ > begin;
    }

    /// Reads the string that starts here into `string_`.
    bool string() {
        const std::size_t begin = ++at_;
        at_ = skip_plain(text_, at_);
        if (peek() != '"') {
            return rest_of_string(begin);
        }
        string_ = since(begin);
        ++at_;
        return true;
    }

    bool rest_of_string(std::size_t begin) {
        std::size_t copied = begin; // `decoded_` has the text before this position
        decoded_.clear();
        lone_surrogate_ = false;
        for (; peek() != '"'; at_ = skip_plain(text_, at_)) {
            const auto byte = static_cast<unsigned char>(peek());
            if (byte == '\\') {
                decoded_ += since(copied);
                if (!escape()) {
                    return false;
                }
                copied = at_;
            } else if (byte < ' ') {
                return reject(byte == 0 ? rapidjson::kParseErrorStringMissQuotationMark
                                        : rapidjson::kParseErrorStringEscapeInvalid,
                              at_);
            } else if (const std::size_t length = utf8_length(text_.substr(at_)); length > 0) {
                at_ += length;
            } else {
                return reject(rapidjson::kParseErrorStringInvalidEncoding, at_);
            }
        }
        string_ = copied == begin ? since(begin) : std::string_view(decoded_ += since(copied));
        ++at_;
        return !lone_surrogate_ ||
               reject(rapidjson::kParseErrorStringUnicodeSurrogateInvalid, begin - 1);
    }

    /// Appends the character of the escape that starts here to `decoded_`.
    bool escape() {
        constexpr std::string_view kLetters = "\"\\/bfnrt", kMeanings = "\"\\/\b\f\n\r\t";
        const std::size_t begin = at_++;
        if (const std::size_t index = kLetters.find(peek()); index != std::string_view::npos) {
            decoded_ += kMeanings[index];
            ++at_;
            return true;
        }
        if (!consume('u')) {
            return reject(rapidjson::kParseErrorStringEscapeInvalid, begin);
        }
        unsigned code = 0;
        if (!code_unit(code, begin)) {
            return false;
        }
        lone_surrogate_ |= code >= kLowSurrogates && code < kSurrogatesEnd;
        if (code >= kHighSurrogates && code < kLowSurrogates) {
            unsigned low = 0;
            if (consume('\\') && consume('u') && !code_unit(low, begin)) {
                return false;
            }
            if (low < kLowSurrogates || low >= kSurrogatesEnd) {
                return reject(rapidjson::kParseErrorStringUnicodeSurrogateInvalid, begin);
            }
            code = 0x10000 + ((code - kHighSurrogates) << 10 | (low - kLowSurrogates));
        }
        struct {
            std::string& text;
            void Put(char c) { text += c; } // NOLINT(readability-identifier-naming): for RapidJSON
        } out{decoded_};
        rapidjson::UTF8<>::Encode(out, code);
        return true;
    }

    bool code_unit(unsigned& unit, std::size_t escape_begin) {
        constexpr std::size_t kDigits = 4;
        const std::string_view hex = text_.substr(at_, kDigits);
        const char* const end = std::from_chars(hex.data(), hex.data() + hex.size(), unit, 16).ptr;
        if (static_cast<std::size_t>(end - hex.data()) < kDigits) {
            return reject(rapidjson::kParseErrorStringUnicodeEscapeInvalidHex, escape_begin);
        }
        at_ += kDigits;
        return true;
    }

    /// NUL at the end of the text. JSON allows that byte nowhere.
    char peek() const { return at_ < text_.size() ? text_[at_] : '\0'; }
    /// Skips white space, and returns peek().
    char next_token() {
        char c = peek();
        while (c == ' ' || c == '\n' || c == '\r' || c == '\t') {
            ++at_;
            c = peek();
        }
        return c;
    }
    bool consume(char expected) {
        const bool found = peek() == expected;
        at_ += found ? 1 : 0;
        return found;
    }
    std::string_view since(std::size_t begin) const { return {text_.data() + begin, at_ - begin}; }

    bool delivered(bool wanted) {
        if (!wanted) {
            error_ = "stopped";
        }
        return wanted;
    }
    bool reject(rapidjson::ParseErrorCode code, std::size_t at) {
        return reject(rapidjson::GetParseError_En(code), at);
    }
    [[gnu::cold]] bool reject(const char* problem, std::size_t at) {
        error_ = formatted("{} (at byte {})", problem, at);
        return false;
    }

    const std::string_view text_;
    Events& events_;
    std::size_t at_ = 0;
    std::size_t depth_ = 0;
    std::bitset<kMaxDepth> is_object_; ///< of the open containers, outermost first
    std::string_view string_;          ///< the last string, in `text_` or `decoded_`
    std::string decoded_;
    bool lone_surrogate_ = false; ///< in `decoded_`; reported unless the string has another error
    std::string error_;
};

/// Takes every event; only the parser's verdict matters.
class AnyEvents final : public Events {
public:
    bool null(std::size_t, std::size_t) override { return true; }
    bool boolean(bool, std::size_t, std::size_t) override { return true; }
    bool number(std::string_view, std::size_t, std::size_t) override { return true; }
    bool string(std::string_view, std::size_t, std::size_t) override { return true; }
    bool key(std::string_view) override { return true; }
    bool begin_object(std::size_t) override { return true; }
    bool end_object(std::size_t) override { return true; }
    bool begin_array(std::size_t) override { return true; }
    bool end_array(std::size_t) override { return true; }
};

} // namespace

Result<void> parse(std::string_view text, Events& events) {
    if (text.size() > kMaxTextBytes) {
        return fail(Errc::invalid_argument, "JSON text over 4 GiB");
    }
    return Reader(text, events).read();
}

Result<void> check(std::string_view text) {
    AnyEvents events;
    return parse(text, events);
}

} // namespace queen::json
