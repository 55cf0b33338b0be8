#include "http/routes/api.hpp"

namespace queen::test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

std::string error_of(Api& api, const std::string& body, int status = 400) {
    const auto reply = api.ask("POST", "/api/v1/push", body);
    EXPECT_EQ(reply.status, status) << body;
    EXPECT_TRUE(api.stored_nothing()) << body;
    return at(reply.body, "error");
}

std::string item(const std::string& members) {
    return R"({"items":[{)" + members + "}]}";
}

/// The payloads of a queue as a pop returns them, byte for byte.
std::vector<std::string> payloads(const Api& api, const std::string& queue) {
    return raw_payloads(api.ask("GET", "/api/v1/pop/queue/" + queue).body);
}

TEST(PushRoute, APushThatTheDatabaseRejectsIs500AndEachItemSaysWhy) {
    Api api;
    const FailingFunctions failing(api, "^log_append", "22001", "value too \"long\"");
    const auto reply = api.ask("POST", "/api/v1/push", item(R"("queue":"q","payload":1)"));
    EXPECT_EQ(reply.status, 500);
    EXPECT_EQ(at(reply.body, "0.status"), "error");
    EXPECT_EQ(at(reply.body, "0.error"), "value too \"long\"");
    EXPECT_EQ(at(reply.body, "0.offset"), "<missing>");
}

// What a number means is the consumer's business; its digits are not ours to round.
TEST(PushRoute, PayloadsAreStoredByteForByte) {
    const std::string odd[] = {
        R"({"i":9007199254740993,"j":18446744073709551616,"e":1e400,)"
        R"("d":0.1000000000000000055511151231257827,"z":-0.0,"f":1.0})",
        R"({ "spaced" :	[ 1 , 2 ],"dup":1,"dup":2 })",
        R"("é\u00e9\/\ud83d\ude00")",
        "-0.0",
        "12345678901234567890123456789",
        "true",
        "null",
        "[]",
        "{}",
        R"("")",
        R"([[[{"queue":"x","payload":{"items":[]}}]]])",
    };
    Api api;
    std::string body = R"({"before":[{"items":1}], "items" : [)";
    for (const auto& payload : odd) {
        body += R"({"extra":{"payload":7},"queue":"q", "payload" : )" + payload +
                R"(  ,"traceId":"t","bufferMs":[1,{"payload":0}]} ,)";
    }
    body.back() = ']';
    body += R"(,"after":{"items":[]}})";
    const auto reply = api.ask("POST", "/api/v1/push", body);
    ASSERT_EQ(reply.status, 201) << reply.body;
    EXPECT_THAT(payloads(api, "q"), testing::ElementsAreArray(odd));
}

TEST(PushRoute, OfARepeatedKeyTheLastCounts) {
    Api api;
    api.ask("POST", "/api/v1/push",
            R"({"items":[{"queue":"old","payload":1}],)"
            R"("items":[{"queue":"a","queue":"b","payload":{"x":1},"payload":2}]})");
    EXPECT_EQ(api.select("select name from queen.queues where tenant_id = $1"), "b");
    EXPECT_THAT(payloads(api, "b"), testing::ElementsAre("2"));
}

// A NUL inside a payload is data; in a name or an id it is refused, and named.
TEST(PushRoute, ANulEscapeRoundTripsInAPayloadAndIsRefusedInNames) {
    Api api;
    const auto stored = api.ask("POST", "/api/v1/push",
                                R"({"items":[{"queue":"q","payload":1},)"
                                R"({"queue":"q","payload":{"a\u0000b":"\u0000"}},)"
                                R"({"queue":"q","payload":3}]})");
    EXPECT_EQ(stored.status, 201);
    EXPECT_THAT(payloads(api, "q"), testing::ElementsAre("1", R"({"a\u0000b":"\u0000"})", "3"));
    for (const char* members :
         {R"("queue":"a\u0000","payload":1)", R"("queue":"q","partition":"\u001f","payload":1)",
          R"("queue":"q","transactionId":"x\u0000","payload":1)",
          R"("queue":"a\tb","payload":1)"}) {
        const auto reply = api.ask("POST", "/api/v1/push", item(members));
        EXPECT_EQ(reply.status, 400) << members;
        EXPECT_EQ(at(reply.body, "code"), "bad_body");
        EXPECT_EQ(at(reply.body, "error"),
                  "bad body: control characters are not allowed in queue, partition or "
                  "transactionId (item 0)");
    }
}

TEST(PushRoute, EscapesInNamesAreDecoded) {
    Api api;
    api.ask("POST", "/api/v1/push",
            item(R"("queue":"a\"b\\c\/d","partition":"\u65e5\ud83d\ude00","payload":1)"));
    EXPECT_EQ(api.select("select name from queen.queues where tenant_id = $1"), "a\"b\\c/d");
    EXPECT_EQ(at(api.ask("GET", "/api/v1/pop/queue/a%22b%5Cc%2Fd").body, "partition"), "日😀");
}

TEST(PushRoute, NullAndEmptyPartitionMeanDefaultAndNullTransactionIdIsMinted) {
    Api api;
    const auto reply =
        api.ask("POST", "/api/v1/push",
                R"({"items":[{"queue":"q","partition":null,"payload":1},)"
                R"({"queue":"q","partition":"","transactionId":null,"payload":2}]})");
    EXPECT_EQ(at(api.ask("GET", "/api/v1/pop/queue/q/partition/Default").body, "messages"), "[2]");
    EXPECT_EQ(at(reply.body, "1.transaction_id"), at(reply.body, "1.message_id"));
}

TEST(PushRoute, ABodyThatIsNotAPushIsRefusedBeforeAnythingIsStored) {
    Api api;
    EXPECT_THAT(error_of(api, ""), StartsWith("bad body: "));
    EXPECT_THAT(error_of(api, "{"), StartsWith("bad body: "));
    EXPECT_THAT(error_of(api, R"({"items":[]} x)"), StartsWith("bad body: "));
    EXPECT_THAT(error_of(api, "{\"items\":[],\"x\":\"\xff\"}"), StartsWith("bad body: "));
    EXPECT_THAT(error_of(api, R"({"items":[{"queue":"q","payload":01}]})"),
                StartsWith("bad body: "));
    EXPECT_EQ(error_of(api, "[]"), "bad body: the body is not an object");
    EXPECT_EQ(error_of(api, "7"), "bad body: the body is not an object");
    EXPECT_EQ(error_of(api, "null"), "bad body: the body is not an object");
    EXPECT_EQ(error_of(api, "{}"), "bad body: items is required");
    EXPECT_EQ(error_of(api, R"({"items":null})"), "bad body: items is required");
    EXPECT_EQ(error_of(api, R"({"items":{}})"), "bad body: items is not an array");
    EXPECT_EQ(error_of(api, R"({"items":"x"})"), "bad body: items is not an array");
    EXPECT_EQ(error_of(api, R"({"items":[[]]})"), "bad body: item 0 is not an object");
    EXPECT_EQ(error_of(api, R"({"items":[null]})"), "bad body: item 0 is not an object");
}

TEST(PushRoute, TheItemAtFaultIsNamedByItsIndex) {
    Api api;
    const std::string good = R"({"items":[{"queue":"q","payload":1},{)";
    const auto with = [&](const char* members) { return good + members + "}]}"; };
    EXPECT_EQ(error_of(api, with(R"("payload":1)")), "bad body: queue of item 1 is missing");
    EXPECT_EQ(error_of(api, with(R"("queue":null,"payload":1)")),
              "bad body: queue of item 1 is missing");
    EXPECT_EQ(error_of(api, with(R"("queue":"q")")), "bad body: payload of item 1 is missing");
    EXPECT_EQ(error_of(api, with(R"("queue":7,"payload":1)")),
              "bad body: queue of item 1 is not a string");
    EXPECT_EQ(error_of(api, with(R"("queue":{"queue":"q"},"payload":1)")),
              "bad body: queue of item 1 is not a string");
    EXPECT_EQ(error_of(api, with(R"("queue":"q","partition":["p"],"payload":1)")),
              "bad body: partition of item 1 is not a string");
    EXPECT_EQ(error_of(api, with(R"("queue":"q","transactionId":true,"payload":1)")),
              "bad body: transactionId of item 1 is not a string");
    EXPECT_THAT(error_of(api, with(R"("queue":"","payload":1)")), HasSubstr("item 1: queue"));
    EXPECT_THAT(error_of(api, with(R"("queue":"q","transactionId":"","payload":1)")),
                HasSubstr("item 1: transactionId"));
}

TEST(PushRoute, TheTransactionIdLimitIsExact) {
    Api api;
    const auto body = [](std::size_t bytes) {
        return item(R"("queue":"q","payload":1,"transactionId":")" + std::string(bytes, 'x') + '"');
    };
    EXPECT_EQ(error_of(api, body(65536)),
              "bad body: transactionId of item 0 exceeds the 65535-byte limit");
    EXPECT_EQ(api.ask("POST", "/api/v1/push", body(65535)).status, 201);
}

TEST(PushRoute, PayloadsMayNestToTheParsersDepthAndNoDeeper) {
    Api api;
    const auto nested = [](std::size_t depth) {
        return item(R"("queue":"q","payload":)" + std::string(depth, '[') +
                    std::string(depth, ']'));
    };
    EXPECT_EQ(api.ask("POST", "/api/v1/push", nested(json::kMaxDepth - 3)).status, 201);
    EXPECT_EQ(api.ask("POST", "/api/v1/push", nested(json::kMaxDepth)).status, 400);
    EXPECT_EQ(api.ask("POST", "/api/v1/push", nested(1'000'000)).status, 400);
}

TEST(PushRoute, ARequestHasAtMostSoManyItems) {
    Api api;
    std::string body = R"({"items":[)";
    for (std::size_t i = 0; i <= 100'000; ++i) {
        body += R"({"queue":"q","payload":1},)";
    }
    body.back() = ']';
    body += '}';
    EXPECT_THAT(error_of(api, body, 413), HasSubstr("more than 100000 items"));
}

} // namespace
} // namespace queen::test
