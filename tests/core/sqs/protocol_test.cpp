#include "base/text/text.hpp"
#include "sqs/message.hpp"
#include "sqs/protocol/json_protocol.hpp"
#include "sqs/protocol/query_protocol.hpp"
#include "sqs/protocol/signature.hpp"
#include "sqs/receipt_handle.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace queen::sqs {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

/// The form as JSON, or the code of its error.
std::string read(std::string_view form) {
    const auto value = parse_form(form).and_then(read_form);
    return value ? write_json(*value) : std::string(value.error().type->code);
}

TEST(Query, ParametersGetTheShapeOfJson) {
    EXPECT_EQ(read("AttributeName.10=c&AttributeName.2=b+%2B&QueueUrl=u&Tag.1.Key=k.x&TagKey=t"),
              R"({"AttributeNames":["b +","c"],"QueueUrl":"u","Tags":{"k.x":""},"TagKeys":["t"]})");
    EXPECT_EQ(read("Action=A&ARequestEntry.1.MessageAttribute.1.Name=n&"
                   "ARequestEntry.1.MessageAttribute.1.Value.DataType=String"),
              R"({"Action":"A","Entries":[{"MessageAttributes":{"n":{"DataType":"String"}}}]})");
}

TEST(Query, MalformedFormsAreRejected) {
    std::string many;
    for (int i = 0; i <= 1000; ++i) {
        many += "a=1&";
    }
    for (const std::string& form :
         {std::string("a=%2"), std::string("a=%ff"), std::string("a.b.c.d.e.f.g.h.i=1"), many}) {
        EXPECT_EQ(read(form), "MalformedQueryString");
    }
    EXPECT_EQ(read("Attribute.1.Value=v"), "MissingParameter");
}

TEST(Query, TextStaysTextInXml) {
    Value result;
    result.add_map("Tags", {{"<k>", "]]>&\r\x01\xff"}});
    EXPECT_THAT(write_xml("A", result, "id"),
                HasSubstr("<AResult><Tag><Key>&lt;k&gt;</Key>"
                          "<Value>]]&gt;&amp;&#xD;\uFFFD\uFFFD</Value></Tag></AResult>"));
}

TEST(Json, OnlyAShallowObjectIsARequest) {
    for (const char* body : {"[]", "1", "null", "{", R"({"a":[[[[[[[[[[[]]]]]]]]]]]})"}) {
        EXPECT_FALSE(read_json(body).has_value()) << body;
    }
    const Value request = read_json(R"({"a":null,"b":[],"n":1.5})").value();
    Input input(request);
    EXPECT_EQ(input.string("a"), std::nullopt);
    EXPECT_TRUE(input.status().has_value());
    EXPECT_EQ(input.integer("n", 0, 9), std::nullopt);
    input.string("b");
    EXPECT_THAT(input.status().error().message, HasSubstr("Value 1.5 for parameter n"));
}

TEST(Message, TheDigestOfAttributesIsThatOfAws) {
    EXPECT_EQ(digest_of({{"MyAttribute", {"String", "foobar"}}}),
              "adb59cd4678ea5a855436b949cd07ab6");
}

TEST(ReceiptHandle, IsValidOnlyUnchangedAndForItsQueue) {
    const Uuid queue{{1}};
    const Receipt receipt{{{2}}, Offset{1LL << 40}, {{3}}, 1'800'000'000s};
    const std::string handle = encode_receipt(receipt, queue);
    EXPECT_EQ(decode_receipt(handle, queue), receipt);
    EXPECT_EQ(decode_receipt(handle, Uuid{{9}}), std::nullopt);
    for (std::size_t i = 0; i < handle.size(); ++i) {
        std::string changed = handle;
        changed[i] = changed[i] == 'A' ? 'B' : 'A';
        EXPECT_EQ(decode_receipt(changed, queue), std::nullopt) << i;
        EXPECT_EQ(decode_receipt(handle.substr(0, i), queue), std::nullopt) << i;
    }
}

/// botocore computed the signature.
http::Request signed_request() {
    return {
        "POST",
        "/000000000000/a%20b",
        "b=%2A&a=1",
        {{"Authorization", "AWS4-HMAC-SHA256 Credential=key/20260102/eu-west-1/sqs/aws4_request, "
                           "SignedHeaders=host;x-amz-date;x-amz-target, Signature="
                           "99fbc6211e1f742a0b534b28abea510be417581a3faa702022c5bf29da3df9f2"},
         {"Host", "127.0.0.1:6632"},
         {"X-Amz-Date", "20260102T030405Z"},
         {"X-Amz-Target", "AmazonSQS.PurgeQueue"}},
        "{}"};
}

std::string_view verify(const http::Request& request, std::chrono::minutes age = {}) {
    const auto result = read_signature(request).and_then([&](const Signature& signature) {
        return verify_signature(request, signature, "secret",
                                parse_time("2026-01-02T03:04:05Z").value() + age);
    });
    return result ? "valid" : result.error().type->code;
}

TEST(Signature, IsValidForFifteenMinutes) {
    EXPECT_EQ(verify(signed_request(), 15min), "valid");
    EXPECT_EQ(verify(signed_request(), 16min), "SignatureDoesNotMatch");
    EXPECT_EQ(verify(signed_request(), -16min), "SignatureDoesNotMatch");
}

TEST(Signature, CoversEveryPartOfTheRequest) {
    for (const auto part : {&http::Request::method, &http::Request::path, &http::Request::query,
                            &http::Request::body}) {
        auto request = signed_request();
        request.*part += "x";
        EXPECT_EQ(verify(request), "SignatureDoesNotMatch");
    }
    auto request = signed_request();
    request.headers.emplace_back("x-amz-target", "AmazonSQS.DeleteQueue");
    EXPECT_EQ(verify(request), "SignatureDoesNotMatch");
    std::string& authorization = request.headers.front().second;
    authorization.erase(authorization.find(";x-amz-target"), 13);
    EXPECT_EQ(verify(request), "IncompleteSignature");
    authorization = "Bearer token";
    EXPECT_EQ(verify(request), "IncompleteSignature");
}

} // namespace
} // namespace queen::sqs
