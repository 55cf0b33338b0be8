// Headers of messages, and delayed pushes.
#include "http/routes/api.hpp"

namespace queen::test {
namespace {

using testing::HasSubstr;
using testing::Not;

const std::string kHeaders = R"("headers":{ "trace":"é","n":[1.0] })";

HttpResponse push(const Api& api, const std::string& members) {
    return api.ask("POST", "/api/v1/push", R"({"items":[{"queue":"q",)" + members + "}]}");
}

TEST(MessageHeaders, SurviveEncryptionDeadLettersAndReplay) {
    for (const bool encrypted : {false, true}) {
        const Api api(encrypted ? with_key('1') : ApiOptions{});
        api.ask("POST", "/api/v1/configure",
                std::string(R"({"queue":"q","options":{"encryptionEnabled":)") +
                    (encrypted ? "true}}" : "false}}"));
        const auto pushed = push(api, kHeaders + R"(,"payload":[1],"transactionId":"t")");
        EXPECT_EQ(header(pushed, "x-queen-warning"), "");
        const auto popped = api.ask("GET", "/api/v1/pop/queue/q").body;
        EXPECT_THAT(popped, HasSubstr(R"("data":[1],)" + kHeaders));
        const auto partition = at(popped, "partitionId");
        EXPECT_THAT(api.ask("GET", "/api/v1/messages/" + partition + "/t").body,
                    HasSubstr(kHeaders));
        EXPECT_THAT(api.ask("POST", "/api/v1/fetch",
                            R"({"entries":[{"queue":"q","partition":"Default","offset":0}]})")
                        .body,
                    HasSubstr(kHeaders));

        api.ask("POST", "/api/v1/ack",
                R"({"transactionId":"t","status":"dlq","partitionId":")" + partition +
                    R"(","leaseId":")" + at(popped, "leaseId") + R"("})");
        const auto letters = api.ask("GET", "/api/v1/dlq?queue=q").body;
        EXPECT_THAT(letters, HasSubstr(kHeaders));
        api.ask("POST", "/api/v1/dlq/" + at(letters, "messages.0.id") + "/replay", "{}");
        EXPECT_THAT(api.ask("GET", "/api/v1/pop/queue/q").body, HasSubstr(kHeaders));
    }
}

TEST(MessageHeaders, TransactionsAndTimersTakeThem) {
    const Api api;
    api.ask("POST", "/api/v1/transaction",
            R"({"operations":[{"type":"push","items":[{"queue":"q","payload":1,)" + kHeaders +
                "}]}]}");
    EXPECT_THAT(api.ask("GET", "/api/v1/pop/queue/q").body, HasSubstr(kHeaders));

    api.ask(
        "POST", "/api/v1/timers",
        R"([{"op":"schedule","queue":"q","timerKey":"k","txn":"t","delayMs":9,"payload":"MQ==",)" +
            kHeaders + "}]");
    const auto timer = api.ask("GET", "/api/v1/timers/q/k").body;
    EXPECT_THAT(timer, HasSubstr(kHeaders));
    EXPECT_EQ(at(timer, "payload"), "MQ==");
}

TEST(MessageHeaders, MustBeASmallObject) {
    const Api api;
    for (const std::string headers : {"1", R"("a")", "[]"}) {
        EXPECT_THAT(push(api, R"("payload":1,"headers":)" + headers).body,
                    HasSubstr("headers must be an object"));
    }
    EXPECT_EQ(
        push(api, R"("payload":1,"headers":{"a":")" + std::string(65536, 'a') + R"("})").status,
        413);
    EXPECT_TRUE(api.stored_nothing());

    push(api, R"("payload":1,"headers":null},{"queue":"q","payload":2,"headers":{})");
    const auto popped = api.ask("GET", "/api/v1/pop/queue/q").body;
    EXPECT_EQ(at(popped, "messages"), "[2]");
    EXPECT_THAT(popped, Not(HasSubstr("headers")));
}

TEST(DelayedPush, WaitsAsOneTimerWhileTheOtherItemsAreStored) {
    const Api api;
    const std::string delayed = R"("payload":1,"delayMs":60000,"transactionId":"t")";
    const auto reply =
        push(api, delayed + R"(},{"queue":"q","payload":2},{"queue":"q",)" + delayed);
    EXPECT_EQ(at(reply.body, "0.status"), "queued");
    EXPECT_EQ(at(reply.body, "0.offset"), "<missing>");
    EXPECT_EQ(at(reply.body, "1.offset"), "0");
    EXPECT_EQ(at(reply.body, "2.status"), "duplicate");
    EXPECT_EQ(raw_payloads(api.ask("GET", "/api/v1/pop/queue/q").body),
              std::vector<std::string>{"2"});

    const auto again = push(api, delayed);
    const auto timers = api.ask("GET", "/api/v1/timers/q").body;
    EXPECT_EQ(at(timers, "rows"), "[1]");
    EXPECT_EQ(at(timers, "rows.0.messageId"), at(again.body, "0.message_id"));
}

TEST(DelayedPush, RejectsAnInvalidDelay) {
    const Api api;
    for (const std::string delay : {"-1", R"("1")", "{}", "999999999999999"}) {
        const auto reply = push(api, R"("payload":1,"delayMs":)" + delay);
        EXPECT_EQ(reply.status, 400) << delay;
        EXPECT_THAT(reply.body, testing::AllOf(HasSubstr("item 0"), HasSubstr("delayMs")));
    }
    EXPECT_TRUE(api.stored_nothing());
}

} // namespace
} // namespace queen::test
