#include "base/text/text_input.hpp"

#include <gmock/gmock.h>

#include <algorithm>

namespace queen {
namespace {

using namespace std::string_literals;

template <class Char>
std::string bytes_of(const std::basic_string<Char>& text, bool big_endian) {
    std::string bytes;
    for (const Char unit : text) {
        for (std::size_t i = 0; i < sizeof unit; ++i) {
            bytes += static_cast<char>(unit >> 8 * (big_endian ? sizeof unit - 1 - i : i));
        }
    }
    return bytes;
}

TEST(TextInput, EveryEncodingAndLineEndingGivesTheSameTextAtAnyChunkSize) {
    std::vector<std::string> inputs{"aö\n😀\n\nz", "\uFEFFaö\r\n😀\r\n\r\nz", "aö\r😀\r\rz"};
    for (const bool big_endian : {false, true}) {
        inputs.push_back(bytes_of(u"\uFEFFaö\r\n😀\n\rz"s, big_endian));
        inputs.push_back(bytes_of(U"\uFEFFaö\r😀\r\rz"s, big_endian));
    }
    for (const std::string& input : inputs) {
        for (std::size_t size = 1; size <= input.size(); ++size) {
            TextDecoder decoder;
            std::string text;
            for (std::size_t at = 0; at < input.size(); at += size) {
                ASSERT_TRUE(decoder.feed(input.substr(at, size), false, text));
            }
            ASSERT_TRUE(decoder.feed({}, true, text));
            EXPECT_EQ(text, inputs.front()) << testing::PrintToString(input) << " by " << size;
        }
    }
}

TEST(TextInput, AShortFirstLineIsNotHeldBack) {
    for (const std::string line : {"a\n", "ö\n"}) {
        std::string text;
        ASSERT_TRUE(TextDecoder().feed(line, false, text));
        EXPECT_EQ(text, line);
    }
}

TEST(TextInput, ErrorsNameTheCause) {
    EXPECT_EQ(decode_text("\xff\xfex\0y"s).error().message, "is not valid UTF-16LE");
    EXPECT_EQ(decode_text("\xfe\xff\xdc\0\0x"s).error().message, "is not valid UTF-16BE");
    EXPECT_THAT(decode_text("\x1f\x8b\x08\0"s).error().message, testing::HasSubstr("gzip"));
    EXPECT_EQ(read_input("/", 1024).error().message, "cannot be read: it is a directory");
    EXPECT_EQ(read_input("/dev/zero", 1024).error().message,
              "cannot be read: it is larger than 1 KiB");
}

TEST(TextInput, TextWithoutAByteOrderMarkMustBeUtf8) {
    EXPECT_EQ(decode_text("caf\xe9").error().message, "is not UTF-8; save it as UTF-8");
    for (const bool big_endian : {false, true}) {
        for (const auto& bytes :
             {bytes_of(u"key\n"s, big_endian), bytes_of(U"key\n"s, big_endian)}) {
            EXPECT_THAT(decode_text(bytes).error().message, testing::HasSubstr("byte order mark"));
            EXPECT_FALSE(decode_secret(bytes));
        }
    }
}

TEST(TextInput, ABinarySecretStaysUnchanged) {
    EXPECT_EQ(decode_secret("\uFEFFkey\r\n"), "key\n");
    EXPECT_EQ(decode_secret("\x9c\r\n\xf1\r\0z"s), "\x9c\r\n\xf1\r\0z"s);
}

} // namespace
} // namespace queen
