#include "http/routes/api.hpp"

namespace queen::test {
namespace {

using testing::HasSubstr;

std::string message(const std::string& partition_id) {
    return "/api/v1/messages/" + partition_id + "/t%2F1";
}

TEST(LettersRoutes, TheListAppliesItsFilters) {
    Api api;
    api.make_dead_letter();
    api.select(
        "update queen.log_dlq set failed_at = '2026-01-01 10:15:50Z', created_at = '2026-01-01 "
        "10:15:50Z' where queue_id in (select id from queen.queues where tenant_id = $1)");
    const auto found = [&](const std::string& query) {
        return at(api.ask("GET", "/api/v1/dlq?" + query).body, "messages");
    };
    EXPECT_EQ(found("queue=q&consumerGroup=g&partition=p&from=2026-01-01T00:00:00Z&to=2026-01-"
                    "01T10:15:20Z"),
              "[1]")
        << "`to` includes its whole minute";
    for (const char* query : {"queue=r", "consumerGroup=__QUEUE_MODE__", "partition=o",
                              "from=2026-01-02", "to=2026-01-01T10:14:59Z"}) {
        EXPECT_EQ(found(query), "[0]") << query;
    }
    EXPECT_EQ(api.ask("GET", "/api/v1/dlq?queue=r&limit=7&offset=3").body,
              R"({"messages":[],"pagination":{"limit":7,"offset":3,"next":null},"total":0})");
    EXPECT_EQ(at(api.ask("GET", "/api/v1/dlq").body, "pagination.limit"), "100");
}

TEST(LettersRoutes, WhatCannotBeReadIs400) {
    Api api;
    for (const std::string bad :
         {"limit=x", "limit=99999999999", "offset=-1", "offset=1.5", "from=soon", "to=2026-13-01",
          "after=x", "queue=..", "queue=a&queue=b", "from=2026-01-02&to=2026-01-01"}) {
        const auto reply = api.ask("GET", "/api/v1/dlq?" + bad);
        EXPECT_EQ(reply.status, 400) << bad;
        EXPECT_EQ(at(reply.body, "code"), "bad_request");
        EXPECT_EQ(api.ask("GET", "/api/v1/messages?" + bad).status, 400) << bad;
    }
    EXPECT_EQ(api.ask("POST", "/api/v1/dlq/7/replay").status, 404);
    EXPECT_EQ(api.ask("GET", "/api/v1/messages/p/t").status, 404);
    EXPECT_EQ(api.ask("DELETE", "/api/v1/messages/p/t").status, 404);
    EXPECT_EQ(api.ask("POST", "/api/v1/messages/p/t/retry").status, 404);
    EXPECT_EQ(api.ask("GET", "/api/v1/messages/" + std::string(kPartitionId) + "/a%00b").status,
              400);
    EXPECT_THAT(api.ask("GET", "/api/v1/messages?status=done").body,
                HasSubstr("pending, processing, completed, dropped or dead_letter"));
}

// A limit out of bounds is moved, as clients of this API expect; so it is told.
TEST(LettersRoutes, LimitsAreMovedIntoTheirBounds) {
    Api api;
    for (const auto& [given, used] :
         {std::pair{"0", "1"}, {"-1", "1"}, {"1000000000", "1000"}, {"1000", "1000"}}) {
        EXPECT_EQ(
            at(api.ask("GET", std::string("/api/v1/dlq?limit=") + given).body, "pagination.limit"),
            used);
    }
}

TEST(LettersRoutes, AReplayAnswersByItsOutcome) {
    Api api;
    api.make_dead_letter();
    const std::string id = at(api.ask("GET", "/api/v1/dlq").body, "messages.0.id");
    const std::string replay = "/api/v1/dlq/" + id + "/replay";
    {
        const FailingFunctions failing(api, "^log_dlq_move", "57014");
        const auto reply = api.ask("POST", replay);
        EXPECT_EQ(reply.status, 503);
        EXPECT_EQ(at(reply.body, "dlqRowRemoved"), "false");
    }
    api.push("q", "p", "1", "dlq:" + id);
    auto reply = api.ask("POST", replay);
    EXPECT_EQ(at(reply.body, "replayedAs.message_id"), "00000000-0000-0000-0000-000000000000");
    EXPECT_EQ(at(reply.body, "replayedAs.status"), "duplicate");
    EXPECT_EQ(at(reply.body, "dlqRowRemoved"), "false");

    reply = api.ask("POST", replay, R"({"queue":" r "})");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(at(reply.body, "result"), "moved");
    EXPECT_EQ(at(reply.body, "replayedAs.offset"), "0");
    EXPECT_EQ(at(reply.body, "dlqRowRemoved"), "true");
    EXPECT_EQ(api.ask("GET", "/api/v1/pop/queue/r/partition/p").status, 200);

    reply = api.ask("POST", replay);
    EXPECT_EQ(reply.status, 404);
    EXPECT_EQ(at(reply.body, "dlqId"), id);
}

TEST(LettersRoutes, ARetryIsAReplayOfTheNewestLetterOfAnAddress) {
    Api api;
    const auto reply = api.ask("POST", message(std::string(kPartitionId)) + "/retry");
    EXPECT_EQ(reply.status, 404);
    EXPECT_EQ(at(reply.body, "result"), "gone");
    EXPECT_EQ(at(reply.body, "transactionId"), "t/1");
}

TEST(LettersRoutes, DeleteAndPurgeSayWhatTheyRemoved) {
    Api api;
    const std::string target = message(api.make_dead_letter());
    EXPECT_EQ(at(api.ask("DELETE", target).body, "deleted"), "1");
    const auto gone = api.ask("DELETE", target);
    EXPECT_EQ(gone.status, 404);
    EXPECT_EQ(at(gone.body, "success"), "false");
    EXPECT_EQ(at(gone.body, "error"), "Message not found");

    EXPECT_EQ(api.ask("DELETE", "/api/v1/dlq?queue=q").body,
              R"({"success":true,"deleted":0,"queue":"q","consumerGroup":null})");
    EXPECT_EQ(at(api.ask("DELETE", "/api/v1/dlq?queue=q&consumerGroup=g").body, "consumerGroup"),
              "g");
    const auto refused = api.ask("DELETE", "/api/v1/dlq?consumerGroup=g");
    EXPECT_EQ(refused.status, 400);
    EXPECT_EQ(at(refused.body, "success"), "false");
}

TEST(LettersRoutes, AMessageThatNobodyKnowsIs404AndAFaultIsOurs) {
    Api api;
    const std::string target = message(std::string(kPartitionId));
    const auto missing = api.ask("GET", target);
    EXPECT_EQ(missing.status, 404);
    EXPECT_EQ(missing.body, R"({"error":"Message not found","code":"not_found"})");
    const FailingFunctions failing(api, "^log_message_");
    EXPECT_EQ(api.ask("GET", target).status, 500);
}

} // namespace
} // namespace queen::test
