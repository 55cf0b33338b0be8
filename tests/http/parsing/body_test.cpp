#include "http/parsing/body_object.hpp"
#include "http/parsing/request_check.hpp"
#include "http/queues/configure_reader.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

namespace queen::http {
namespace {

/// Generates JSON that is dense with the characters that could mislead a scanner.
class RandomJson {
public:
    std::string value(int depth) {
        std::string text = space();
        switch (random_() % (depth > 0 ? 4 : 2)) {
        case 0:
            text += pick({"null", "true", "false", "0", "-7", "5.0", "2.5", "5e3", "1e400"});
            break;
        case 1:
            text += string();
            break;
        default:
            text += container(depth - 1, random_() % 2 == 0);
        }
        return text + space();
    }

private:
    std::string pick(std::initializer_list<const char*> choices) {
        return choices.begin()[random_() % choices.size()];
    }
    std::string space() { return pick({"", "", " ", "\r\n\t"}); }
    std::string string() {
        std::string text = "\"";
        for (auto n = random_() % 4; n > 0; --n) {
            text += pick({"a", " ", "{", "}", "[", "]", ",", ":", "\xC3\xA4", R"(\\)", R"(\")",
                          R"(\/\b\f\n\r\t)", R"(\u0000)", R"(\u0061)", R"(\u07ff)", R"(\u0800)",
                          R"(\uFFFF)", R"(\ud83d\ude00)"});
        }
        return text + "\"";
    }
    std::string container(int depth, bool object) {
        std::string text = (object ? "{" : "[") + space();
        for (auto n = random_() % 5; n > 0; --n) {
            text += object ? string() : "";
            text += object ? space() + ":" : "";
            text += value(depth) + (n > 1 ? "," : "");
        }
        return text + (object ? "}" : "]");
    }

    std::mt19937 random_{1}; // NOLINT(cert-msc32-c,cert-msc51-cpp): the test must be repeatable
};

void expect_same_scalar(BodyValue value, json::Value tree) {
    EXPECT_EQ(value.kind(), tree.kind());
    EXPECT_EQ(value.text(), tree.string());
    EXPECT_EQ(value.integer(), tree.integer());
    EXPECT_EQ(value.boolean(), tree.boolean());
}

void expect_same(BodyValue value, json::Value tree) {
    expect_same_scalar(value, tree);
    std::size_t children = 0;
    for (const auto& child : value) {
        EXPECT_EQ(child.index, children++);
        EXPECT_EQ(child.name, tree.key_at(child.index));
        expect_same(child.value, tree.value_at(child.index));
        expect_same_scalar(value[child.name], tree[child.name]);
    }
    EXPECT_EQ(children, tree.size());
    EXPECT_EQ(value.has_more_children_than(2), tree.size() > 2);
}

TEST(BodyValue, ReadsWhatTheParserReads) {
    RandomJson random;
    for (int i = 0; i < 1000 && !HasFailure(); ++i) {
        const std::string text = random.value(4);
        SCOPED_TRACE(text);
        const auto tree = json::Document::parse(text).value();
        const auto value = BodyValue::parse(text).value();
        expect_same(value, tree.root());
        for (const auto escapes : {BodyValue::Escapes::keep, BodyValue::Escapes::normalize}) {
            const std::string compact = value.compact(escapes);
            expect_same(BodyValue::parse(compact).value(), tree.root());
        }
    }
}

TEST(BodyValue, CompactRemovesWhiteSpaceOutsideStrings) {
    const auto value = BodyValue::parse(R"( { "a b" : [ 1.50 , "\u0061" ] } )").value();
    EXPECT_EQ(value.compact(BodyValue::Escapes::keep), R"({"a b":[1.50,"\u0061"]})");
    EXPECT_EQ(value.compact(BodyValue::Escapes::normalize), R"({"a b":[1.50,"a"]})");
}

TEST(BodyValue, RejectsInvalidJsonWithAndWithoutACheck) {
    for (const char* text : {"", " ", "{", R"({"a":"b)", R"({"a":"\ud800"})", "{} {}"}) {
        RequestCheck check(*find_request_schema("POST", "/api/v1/transaction"));
        EXPECT_FALSE(BodyValue::parse(text)) << text;
        EXPECT_FALSE(BodyValue::parse(text, &check)) << text;
        EXPECT_FALSE(BodyValue::parse(text, &check)) << text;
    }
}

TEST(BodyValue, CollectsWarningsOnce) {
    RequestCheck check(*find_request_schema("POST", "/api/v1/ack"));
    const std::string_view text = R"({"zzz":1})";
    EXPECT_TRUE(BodyValue::parse(text, &check));
    EXPECT_TRUE(BodyValue::parse(text, &check));
    EXPECT_THAT(check.warnings(), testing::ElementsAre("unknown field zzz is ignored"));
}

TEST(BodyObject, ReportsTheFirstError) {
    BodyObject object(R"({"a":1,"a":"last","b":2,"c":null})", {"a", "b", "c"});
    EXPECT_EQ(object.string("a"), "last");
    EXPECT_TRUE(object.boolean("c", true));
    EXPECT_TRUE(object.ok());
    object.string("b");
    object.reject_as("later", "another error");
    EXPECT_EQ(object.finish().error().message, "b must be a string");
    EXPECT_EQ(object.reason(), "");
}

TEST(BodyObject, StopsAtTheElementLimit) {
    BodyObject object(R"({"list":[1,2,3,4]})", {"list"});
    int read = 0;
    object.each("list", 2, [&](BodyValue) {
        ++read;
        return Result<void>();
    });
    EXPECT_EQ(read, 2);
    EXPECT_EQ(object.finish().error().code, Errc::too_large);
}

std::string outcome(const QueueOption& option, std::string_view text) {
    const auto read = read_queue_option(option, BodyValue::parse(text).value(), false);
    return read ? *read : read.error().message;
}

TEST(QueueOptionValue, MustBeOneOfTheChoices) {
    constexpr std::array<std::string_view, 2> kSides{"left", "right"};
    const QueueOption option{.name = "side", .type = QueueOption::Type::text, .choices = kSides};
    EXPECT_EQ(default_text(option), "left");
    EXPECT_EQ(outcome(option, R"("right")"), R"("right")");
    EXPECT_EQ(outcome(option, R"("up")"), R"(side must be "left" or "right", got "up")");
}

TEST(QueueOptionValue, MayHaveAFractionIfDeclared) {
    const QueueOption option{.name = "factor", .min = 1, .max = 10, .fractional = true};
    EXPECT_EQ(outcome(option, "15e-1"), "1.5");
    EXPECT_EQ(outcome(option, "10"), "10");
    EXPECT_EQ(outcome(option, "10.5"), R"(factor must be a number from 1 to 10, got "10.5")");
}

} // namespace
} // namespace queen::http
