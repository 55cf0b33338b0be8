#include "base/json/json.hpp"
#include "model/headers.hpp"

#include <gtest/gtest.h>

namespace queen {
namespace {

TEST(Headers, TheStoredFormIsStillThePayloadsJson) {
    const std::string headers = R"({"trace":"é\n","n":[1]})";
    for (const std::string payload : {"1", R"("a ")", R"({ "a" : null })"}) {
        const std::string stored = attach_headers(payload, headers);
        EXPECT_TRUE(json::check(stored).has_value());
        EXPECT_EQ(stored.substr(0, stored.find_last_not_of(" \t\r\n") + 1), payload);
        EXPECT_EQ(detach_headers(stored).payload, payload);
        EXPECT_EQ(detach_headers(stored).headers, headers);
    }
}

TEST(Headers, TheEncodingIsFixed) {
    EXPECT_EQ(attach_headers("1\n", "{}"), "1\t\r\n\r\t\r\r\t");
    EXPECT_EQ(attach_headers("1\n", ""), "1\n");
}

TEST(Headers, OtherWhiteSpaceStaysWithThePayload) {
    for (const std::string& stored : {std::string(), std::string("1\n"), std::string("1\r\n\r\n"),
                                      attach_headers("1", R"({"a")"), attach_headers("1", "[]")}) {
        EXPECT_EQ(detach_headers(stored).payload, stored);
        EXPECT_EQ(detach_headers(stored).headers, "");
    }
}

} // namespace
} // namespace queen
