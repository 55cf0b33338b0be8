// Compares the JSON reader with RapidJSON, which earlier releases used: the same events, and the
// same error text and position. json_test.cpp covers the inputs on which they differ on purpose.
#include "base/json/json.hpp"

#include <gtest/gtest.h>
#include <rapidjson/error/en.h>
#include <rapidjson/memorystream.h>
#include <rapidjson/reader.h>

#include <array>
#include <random>

namespace queen::json {
namespace {

/// Writes down the events of either parser.
class Transcript final : public Events, public rapidjson::BaseReaderHandler<> {
public:
    bool null(std::size_t, std::size_t) override { return add("null"); }
    bool boolean(bool value, std::size_t, std::size_t) override { return Bool(value); }
    bool number(std::string_view value, std::size_t, std::size_t) override {
        return add("#", value);
    }
    bool string(std::string_view value, std::size_t, std::size_t) override {
        return add("$", value);
    }
    bool key(std::string_view name) override { return add("key ", name); }
    bool begin_object(std::size_t) override { return add("{"); }
    bool end_object(std::size_t) override { return add("}"); }
    bool begin_array(std::size_t) override { return add("["); }
    bool end_array(std::size_t) override { return add("]"); }

    // NOLINTBEGIN(readability-identifier-naming): RapidJSON's handler concept
    bool Null() { return add("null"); }
    bool Bool(bool value) { return add(value ? "true" : "false"); }
    bool RawNumber(const char* data, unsigned size, bool) { return add("#", {data, size}); }
    bool String(const char* data, unsigned size, bool) { return add("$", {data, size}); }
    bool Key(const char* data, unsigned size, bool) { return add("key ", {data, size}); }
    bool StartObject() { return add("{"); }
    bool EndObject(unsigned) { return add("}"); }
    bool StartArray() { return add("["); }
    bool EndArray(unsigned) { return add("]"); }
    // NOLINTEND(readability-identifier-naming)

    std::string text;

private:
    bool add(std::string_view event, std::string_view content = {}) {
        text.append(event).append(content) += '\n';
        return true;
    }
};

std::string ours(std::string_view text) {
    Transcript transcript;
    const auto result = parse(text, transcript);
    return transcript.text + (result ? "valid" : result.error().message);
}

/// Nothing if the text has a number beyond a double or a lone low surrogate.
std::optional<std::string> reference(std::string_view text) {
    Transcript transcript;
    rapidjson::MemoryStream in(text.data(), text.size());
    const rapidjson::ParseResult result =
        rapidjson::Reader()
            .Parse<rapidjson::kParseIterativeFlag | rapidjson::kParseNumbersAsStringsFlag |
                   rapidjson::kParseValidateEncodingFlag>(in, transcript);
    if (result.Code() == rapidjson::kParseErrorNumberTooBig ||
        transcript.text.find("\xED\xB8") != std::string::npos) {
        return std::nullopt;
    }
    if (result.IsError()) {
        return transcript.text + rapidjson::GetParseError_En(result.Code()) + " (at byte " +
               std::to_string(result.Offset()) + ")";
    }
    return transcript.text + "valid";
}

TEST(JsonDifferential, RandomTextsGiveTheEventsAndErrorsOfRapidJson) {
    constexpr std::array kPieces{"{",
                                 "}",
                                 "[",
                                 "]",
                                 ",",
                                 ":",
                                 "\"",
                                 "\"a\"",
                                 "\"a\":",
                                 "{\"k\":",
                                 "[1,",
                                 " ",
                                 "\n",
                                 "null",
                                 "true",
                                 "false",
                                 "nul",
                                 "t",
                                 "0",
                                 "12",
                                 "-",
                                 ".",
                                 "e",
                                 "E",
                                 "+",
                                 "\\",
                                 "\\u",
                                 "\\n",
                                 "\\/",
                                 "\\\"",
                                 "\\u0000",
                                 "\\u12",
                                 "\\ud83d",
                                 "\\ude00",
                                 "\\u00E9",
                                 "é",
                                 "😀",
                                 "\xFF",
                                 "\xE2\x82",
                                 "\xED\xA0\x80",
                                 "\x01",
                                 "\x7F",
                                 "more than eight plain bytes"};
    constexpr std::array<std::pair<const char*, const char*>, 3> kFrames{
        {{"", ""}, {"\"", "\""}, {"[{\"a\":", "}]"}}};
    std::mt19937 random(1);
    int valid = 0;
    for (int i = 0; i < 100'000; ++i) {
        const auto& frame = kFrames.at(random() % kFrames.size());
        std::string text = frame.first;
        for (auto count = random() % 8; count > 0; --count) {
            text += kPieces.at(random() % kPieces.size());
        }
        text += frame.second;
        if (const auto expected = reference(text)) {
            ASSERT_EQ(ours(text), *expected) << text;
            valid += expected->ends_with("valid") ? 1 : 0;
        }
    }
    EXPECT_GT(valid, 10'000);
}

TEST(JsonDifferential, EveryByteInEveryPositionOfAString) {
    for (int byte = 1; byte < 256; ++byte) {
        for (std::size_t position = 1; position < 20; ++position) {
            std::string text = '"' + std::string(20, 'x') + '"';
            text[position] = static_cast<char>(byte);
            ASSERT_EQ(ours(text), reference(text)) << byte << " at " << position;
        }
    }
}

} // namespace
} // namespace queen::json
