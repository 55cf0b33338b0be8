#include "http/routes/api.hpp"

namespace queen::test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

std::string one(const std::string& members) {
    return R"({"transactionId":"tx-4","partitionId":")" + std::string(kPartitionId) + "\"" +
           members + "}";
}

std::string batch(const std::string& items, const std::string& more = "") {
    return R"({"acknowledgments":[)" + items + "]" + more + "}";
}

/// Pushes and pops the message "tx-4", then acknowledges it with these additional members.
HttpResponse ack_leased(const Api& api, const std::string& members) {
    api.push("q", "p", "1", "tx-4");
    const auto popped = api.ask("GET", "/api/v1/pop/queue/q").body;
    return api.ask("POST", "/api/v1/ack",
                   R"({"transactionId":"tx-4","partitionId":")" + at(popped, "partitionId") +
                       R"(","leaseId":")" + at(popped, "leaseId") + "\"" + members + "}");
}

/// The error that the DLQ keeps for an ack with this JSON value as its error.
std::string kept_error(const std::string& value) {
    const Api api;
    EXPECT_EQ(at(ack_leased(api, R"(,"status":"dlq","error":)" + value).body, "0.dlq"), "true");
    return api.select("select error from queen.log_dlq where queue_id in (select id from "
                      "queen.queues where tenant_id = $1)");
}

TEST(AckRoute, OneAckIsAnArrayOfOneWithTheContractsFields) {
    Api api;
    const auto reply = ack_leased(api, R"(,"status":"completed","error":null)");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(reply.body, R"([{"index":0,"transactionId":"tx-4","success":true,"error":null,)"
                          R"("leaseReleased":true,"dlq":false,"noop":false}])");
    EXPECT_EQ(api.cursors("committed"), "0");
}

TEST(AckRoute, ALostLeaseIsAnItemResultNotAStatus) {
    Api api;
    api.push("q", "p", "1", "tx-4");
    const auto popped = api.ask("GET", "/api/v1/pop/queue/q").body;
    const auto reply = api.ask("POST", "/api/v1/ack",
                               R"({"transactionId":"tx-4","leaseId":"not an id","partitionId":")" +
                                   at(popped, "partitionId") + "\"}");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(at(reply.body, "0.success"), "false");
    EXPECT_EQ(at(reply.body, "0.error"), "invalid or expired lease");
    EXPECT_EQ(api.cursors("committed"), "-1") << "a malformed lease id is not an absent one";
}

TEST(AckRoute, AStoreThatFailsIsAnItemResultToo) {
    Api api;
    const FailingFunctions failing(api, "^log_ack_", "53200");
    const auto reply = api.ask("POST", "/api/v1/ack", one(""));
    EXPECT_EQ(reply.status, 503);
    EXPECT_EQ(at(reply.body, "0.success"), "false");
    EXPECT_THAT(at(reply.body, "0.error"), HasSubstr("boom"));
}

// Known words in any case; an unknown one counts as failed and the answer says so.
TEST(AckRoute, StatusWords) {
    const struct {
        const char* word;
        const char* cursor; // committed offset, failures and dead letter flag
        bool known;
    } words[] = {
        {"completed", "0/0 false", true}, {"COMPLETED", "0/0 false", true},
        {"success", "0/0 false", true},   {"acked", "0/0 false", true},
        {"ok", "0/0 false", true},        {"failed", "-1/1 false", true},
        {"Failed", "-1/1 false", true},   {"retry", "-1/0 false", true},
        {"dlq", "0/0 true", true},        {"complete", "-1/1 false", false},
        {"done", "-1/1 false", false},    {" ok", "-1/1 false", false},
    };
    for (const auto& word : words) {
        Api api;
        const auto reply = ack_leased(api, R"(,"status":")" + std::string(word.word) + "\"");
        EXPECT_EQ(reply.status, 200) << word.word;
        EXPECT_EQ(api.cursors("committed || '/' || batch_retry_count") + " " +
                      at(reply.body, "0.dlq"),
                  word.cursor)
            << word.word;
        if (word.known) {
            EXPECT_EQ(at(reply.body, "0.error"), "null") << word.word;
        } else {
            EXPECT_THAT(at(reply.body, "0.error"), HasSubstr(word.word));
        }
    }
}

TEST(AckRoute, AStatusThatIsNoWordIs400NamingTheWords) {
    for (const char* value : {"\"\"", "1", "true", "{}", "[\"ok\"]"}) {
        Api api;
        const auto reply = api.ask("POST", "/api/v1/ack", one(std::string(",\"status\":") + value));
        EXPECT_EQ(reply.status, 400) << value;
        EXPECT_THAT(at(reply.body, "error"), HasSubstr("completed, success, acked, ok, failed"));
    }
}

TEST(AckRoute, ABadBodyIs400AndTheItemIsNamed) {
    const struct {
        const char* path;
        std::string body, error;
    } bodies[] = {
        {"/api/v1/ack", "", "bad body: "},
        {"/api/v1/ack", "[]", "bad body: the body is not an object"},
        {"/api/v1/ack", R"({"transactionId":5})", "bad body: transactionId is not a string"},
        {"/api/v1/ack", R"({"leaseId":{}})", "bad body: leaseId is not a string"},
        {"/api/v1/ack", R"({"consumerGroup":7})", "bad body: consumerGroup is not a string"},
        {"/api/v1/ack/batch", "{", "bad body: "},
        {"/api/v1/ack/batch", "{}", "bad body: acknowledgments is required"},
        {"/api/v1/ack/batch", R"({"acknowledgments":null})",
         "bad body: acknowledgments is required"},
        {"/api/v1/ack/batch", R"({"acknowledgments":{}})",
         "bad body: acknowledgments is not an array"},
        {"/api/v1/ack/batch", batch(R"({"transactionId":"a"},7)"),
         "bad body: item 1: an acknowledgment is not an object"},
        {"/api/v1/ack/batch", batch(R"({"partitionId":false})"),
         "bad body: item 0: partitionId is not a string"},
    };
    for (const auto& asked : bodies) {
        Api api;
        const auto reply = api.ask("POST", asked.path, asked.body);
        EXPECT_EQ(reply.status, 400) << asked.body;
        EXPECT_THAT(at(reply.body, "error"), StartsWith(asked.error)) << asked.body;
        EXPECT_EQ(at(reply.body, "code"), "bad_body");
    }
}

TEST(AckRoute, ABodyBeyondItsLimitIs413) {
    Api api;
    const auto reply =
        api.ask("POST", "/api/v1/ack", one(",\"error\":\"" + std::string(16 << 20, 'x') + '"'));
    EXPECT_EQ(reply.status, 413);
    EXPECT_EQ(at(reply.body, "code"), "too_large");
}

// The reason never makes the ack fail.
TEST(AckRoute, AnyReasonIsAccepted) {
    const struct {
        const char* json;
        std::string kept;
    } reasons[] = {
        {R"("a\u0000b\u0000")", "a\xEF\xBF\xBD"
                                "b\xEF\xBF\xBD"},
        {R"("say \"no\"")", "say \"no\""},
        {R"({"code":[1,2.50,null,true],"x":"y"})", R"({"code":[1,2.50,null,true],"x":"y"})"},
        {"17", "17"}};
    for (const auto& reason : reasons) {
        EXPECT_EQ(kept_error(reason.json), reason.kept);
    }
}

// A reason is as long as the body allows, and kept as far as is useful.
TEST(AckRoute, OfALongReasonTheFirst64KiBAreKeptAndNoCharacterIsCut) {
    const auto kept = [](const std::string& reason) { return kept_error("\"" + reason + "\""); };
    constexpr std::size_t kMost = 64 << 10;
    EXPECT_EQ(kept(std::string(kMost, 'x')).size(), kMost);
    EXPECT_EQ(kept(std::string(1 << 20, 'x')).size(), kMost);
    EXPECT_EQ(kept(std::string(kMost - 1, 'x') + "\xC3\xA4").size(), kMost - 1);
    EXPECT_EQ(kept(std::string(kMost - 2, 'x') + "\xC3\xA4").size(), kMost);
    std::string zeros;
    for (std::size_t i = 0; i < kMost; ++i) {
        zeros += R"(\u0000)";
    }
    EXPECT_EQ(kept(zeros).size(), kMost / 3 * 3);
}

} // namespace
} // namespace queen::test
