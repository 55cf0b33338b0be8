#include "http/system/openapi.hpp"
#include "model/queue_options.hpp"

#include <gtest/gtest.h>

namespace queen {
namespace {

using Type = QueueOption::Type;

void expect_range(const QueueOption& option, json::Value schema) {
    // The document leaves out the limits of a 32-bit integer.
    EXPECT_EQ(schema["minimum"].integer().value_or(INT32_MIN), option.min);
    EXPECT_EQ(schema["maximum"].integer().value_or(INT32_MAX), option.max);
    const std::string_view description = schema["description"].string();
    EXPECT_EQ(description.starts_with("In seconds"), option.unit == "s");
    EXPECT_EQ(description.starts_with("In milliseconds"), option.unit == "ms");
}

void expect_default(const QueueOption& option, json::Value value) {
    switch (option.type) {
    case Type::integer:
        EXPECT_EQ(value.integer(), option.fallback);
        break;
    case Type::boolean:
        EXPECT_EQ(value.boolean(), option.fallback != 0);
        break;
    case Type::weights:
        EXPECT_TRUE(value.is(json::Kind::object) && value.size() == 0);
        break;
    case Type::text:
        EXPECT_TRUE(value.is(json::Kind::string));
        EXPECT_EQ(value.string(), default_text(option));
        break;
    }
}

TEST(OpenApiReference, DescribesEveryQueueOptionAsItIsDeclared) {
    const auto document = json::Document::parse(http::openapi_document()).value();
    const auto schemas = document.root()["components"]["schemas"]["QueueOptions"]["properties"];
    EXPECT_EQ(schemas.size(), queue_options().size());
    for (const QueueOption& option : queue_options()) {
        SCOPED_TRACE(option.name);
        const json::Value schema = schemas[option.name];
        const std::string_view type = schema["type"].string();
        switch (option.type) {
        case Type::integer:
            EXPECT_EQ(type, option.fractional ? "number" : "integer");
            expect_range(option, schema);
            break;
        case Type::boolean:
            EXPECT_EQ(type, "boolean");
            break;
        case Type::weights:
            EXPECT_EQ(type, "object");
            EXPECT_EQ(schema["maxProperties"].integer(), option.max);
            break;
        case Type::text:
            EXPECT_EQ(type, "string");
            EXPECT_EQ(schema["maxLength"].integer().value_or(INT32_MAX), option.max);
            break;
        }
        expect_default(option, schema["default"]);
        ASSERT_EQ(schema["enum"].size(), option.choices.size());
        for (std::size_t i = 0; i < option.choices.size(); ++i) {
            EXPECT_EQ(schema["enum"].at(i).string(), option.choices[i]);
        }
    }
}

} // namespace
} // namespace queen
