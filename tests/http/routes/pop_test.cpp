#include "base/text/base64.hpp"
#include "base/text/text.hpp"
#include "http/routes/api.hpp"
#include "model/frame.hpp"
#include "model/segment.hpp"

namespace queen::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

/// Replaces the stored segment of a partition.
void replace_segment(const Api& api, const std::string& partition, const std::string& blob) {
    api.sql().query(
        "update queen.log_segments set blob = decode($3, 'base64'), created_at = '2026-01-15 "
        "08:00:00.401233Z' where partition_id = (select p.id from queen.log_partitions p join "
        "queen.queues q on q.id = p.queue_id where tenant_id = $1 and p.name = $2)",
        {api.tenant(), partition, to_base64(blob)});
}

std::string segment(const std::vector<Frame>& frames) {
    std::string bytes;
    for (const Frame& frame : frames) {
        EXPECT_TRUE(append_frame(bytes, frame));
    }
    return compress_segment(bytes);
}

// Consumers that conflate take an answer without the word for a broker that cannot.
TEST(PopRoute, AnEmptyAnswerOfAGroupThatConflatesHasABody) {
    Api api;
    api.ask("GET", "/api/v1/pop/queue/q?consumerGroup=g&conflation=true");
    const auto reply =
        api.ask("GET", "/api/v1/pop/queue/q?consumerGroup=g&conflation=false&autopilot=true");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(reply.body,
              R"({"success":true,"queue":"q","partition":"","partitionId":"","leaseId":"",)"
              R"("consumerGroup":"g","messages":[],"partitionsClaimed":0,"conflation":true,)"
              R"("conflationConflict":true,"autopilot":{"partitions":64,"batch":100}})");
}

TEST(PopRoute, WhatWasChosenAndWhetherItConflatesIsTold) {
    Api api;
    api.push("q", "p");
    const auto body =
        api.ask("GET", "/api/v1/pop/queue/q?consumerGroup=g&conflation=true&autopilot=true").body;
    EXPECT_EQ(at(body, "conflation"), "true");
    EXPECT_EQ(at(body, "conflationConflict"), "<missing>");
    EXPECT_EQ(at(body, "autopilot.partitions"), "64");
    EXPECT_EQ(at(body, "autopilot.batch"), "100");
    const auto plain = api.ask("GET", "/api/v1/pop/queue/q?consumerGroup=h").body;
    EXPECT_EQ(at(plain, "conflation"), "<missing>");
    EXPECT_EQ(at(plain, "autopilot"), "<missing>");
}

TEST(PopRoute, ConflationIsRefusedWhereItCannotBe) {
    Api api;
    for (const auto& [query, why] :
         {std::pair{"conflation=true", "conflation requires consumerGroup"},
          {"conflation=true&consumerGroup=", "conflation requires consumerGroup"},
          {"conflation=true&consumerGroup=__QUEUE_MODE__", "conflation requires consumerGroup"},
          {"conflation=true&consumerGroup=g&autoAck=true",
           "conflation cannot be combined with autoAck"}}) {
        for (const std::string path : {"/api/v1/pop/queue/q?", "/api/v1/pop/queue/q/partition/p?",
                                       "/api/v1/pop?namespace=n&"}) {
            const auto reply = api.ask("GET", path + query);
            EXPECT_EQ(reply.status, 400) << path << query;
            EXPECT_THAT(at(reply.body, "error"), testing::StartsWith(why));
            EXPECT_EQ(at(reply.body, "success"), "false");
            EXPECT_EQ(at(reply.body, "messages"), "[0]");
        }
    }
    EXPECT_TRUE(api.stored_nothing());
    EXPECT_EQ(api.ask("GET", "/api/v1/pop/queue/q?autoAck=true&conflation=false").status, 204);
}

TEST(PopRoute, TheAnswerHasTheContractsFieldsInOrder) {
    Api api;
    api.ask("POST", "/api/v1/push",
            R"({"items":[{"queue":"bikes.rent","partition":"dock-9","payload":1},)"
            R"({"queue":"bikes.rent","partition":"dock-9","payload":2}]})");
    const Uuid id = *parse_uuid("0199f0c2-0000-7000-8000-00000000000a");
    replace_segment(api, "dock-9",
                    segment({{.message_id = id, .transaction_id = "tx-4", .payload = R"({"n":4})"},
                             {.message_id = id,
                              .trace_id = id,
                              .transaction_id = "tx-5",
                              .producer_sub = "me",
                              .payload = ""}}));
    const auto reply = api.ask("GET", "/api/v1/pop/queue/bikes.rent?batch=2&consumerGroup=fleet");
    EXPECT_EQ(reply.status, 200);
    const std::string lease = at(reply.body, "leaseId");
    EXPECT_TRUE(parse_uuid(lease));
    const std::string partition_id = api.cursors("p.id");
    const std::string tail = R"("createdAt":"2026-01-15T08:00:00.401233Z","partitionId":")" +
                             partition_id +
                             R"(",)"
                             R"("partition":"dock-9","leaseId":")" +
                             lease + R"(","consumerGroup":"fleet","deliveryAttempt":1,"offset":)";
    EXPECT_EQ(reply.body,
              R"({"success":true,"queue":"bikes.rent","partition":"dock-9",)"
              R"("partitionId":")" +
                  partition_id + R"(","leaseId":")" + lease +
                  R"(","consumerGroup":"fleet","messages":[)"
                  R"({"id":"0199f0c2-0000-7000-8000-00000000000a","transactionId":"tx-4",)"
                  R"("traceId":null,"data":{"n":4},"producerSub":null,)" +
                  tail +
                  R"(0},{"id":"0199f0c2-0000-7000-8000-00000000000a","transactionId":"tx-5",)"
                  R"("traceId":"0199f0c2-0000-7000-8000-00000000000a","data":null,)"
                  R"("producerSub":"me",)" +
                  tail + R"(1}],"partitionsClaimed":1})");
}

TEST(PopRoute, OnlyTheClaimedFramesOfASegmentGoOut) {
    Api api;
    api.ask("POST", "/api/v1/push",
            R"({"items":[{"queue":"q","payload":0},{"queue":"q","payload":1},)"
            R"({"queue":"q","payload":2},{"queue":"q","payload":3}]})");
    api.ask("GET", "/api/v1/pop/queue/q?batch=1&autoAck=true");
    const auto reply = api.ask("GET", "/api/v1/pop/queue/q?batch=2");
    EXPECT_THAT(raw_payloads(reply.body), ElementsAre("1", "2"));
    EXPECT_EQ(at(reply.body, "messages.0.offset"), "1");
    EXPECT_EQ(at(reply.body, "messages.1.offset"), "2");
}

TEST(PopRoute, DiscoveryHasAnEmptyQueueAndNeedsALabel) {
    Api api;
    api.push("bikes.rent", "a");
    const auto reply = api.ask("GET", "/api/v1/pop?namespace=bikes&task=rent");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(at(reply.body, "queue"), "");
    for (const char* target :
         {"/api/v1/pop", "/api/v1/pop?namespace=&task=", "/api/v1/pop?batch=1"}) {
        const auto refused = api.ask("GET", target);
        EXPECT_EQ(refused.status, 400) << target;
        EXPECT_EQ(refused.body, R"({"success":false,"error":"namespace or task is required",)"
                                R"("code":"bad_request","messages":[]})");
    }
}

TEST(PopRoute, AFailedPopIs5xxWithTheContractsText) {
    Api api;
    api.push("q");
    for (const auto& [state, status] : {std::pair{"57014", 503}, {"53200", 503}, {"XX000", 500}}) {
        const FailingFunctions failing(api, "^(log_claim_|consume$)", state, "the reason");
        const auto reply = api.ask("GET", "/api/v1/pop/queue/q/partition/p");
        EXPECT_EQ(reply.status, status) << state;
        EXPECT_EQ(at(reply.body, "error"), "pop failed");
        EXPECT_THAT(at(reply.body, "detail"), HasSubstr("the reason"));
    }
}

// A long poll that ends in a 5xx ends the consumer behind it.
TEST(PopRoute, AWaitingPopOutlastsAFailureAndEnds204) {
    Api api;
    api.push("q");
    const FailingFunctions failing(api, "^(log_claim_|consume$)", "53200");
    EXPECT_EQ(api.ask("GET", "/api/v1/pop/queue/q?wait=true&timeout=50").status, 204);
}

TEST(PopRoute, ASegmentThatDoesNotParseIsReportedBesideTheIntactMessages) {
    for (const std::string& blob :
         {std::string("not zstd"), compress_segment("not frames"), segment({})}) {
        Api api;
        api.push("q", "a");
        api.push("q", "b");
        replace_segment(api, "b", blob);
        const auto reply = api.ask("GET", "/api/v1/pop/queue/q?partitions=2&consumerGroup=g");
        EXPECT_EQ(reply.status, 200);
        EXPECT_EQ(at(reply.body, "partition"), "a");
        EXPECT_THAT(reply.body, HasSubstr(R"("errors":[{"code":"corrupt")"));
        EXPECT_THAT(reply.body, HasSubstr(api.cursors("p.id").substr(37) + "', 0)"));
        EXPECT_EQ(api.cursors("worker_id is not null"), "t t") << "both stay leased";
    }
}

TEST(PopRoute, ALargeAnswerEndsBetweenPartitionsAndTheRestIsHandedBack) {
    Api api({.config = "limits: {answer: 2500B}"});
    const std::string payload = json::quoted(std::string(1'000, 'x'));
    for (const char* partition : {"a", "b", "c", "d"}) {
        api.push("q", partition, payload);
    }
    const auto reply = api.ask("GET", "/api/v1/pop/queue/q?partitions=4&consumerGroup=g");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(at(reply.body, "messages"), "[1]"); // two would be about 2,900 bytes
    EXPECT_EQ(at(reply.body, "messages.0.data"), std::string(1'000, 'x'));
    EXPECT_EQ(at(reply.body, "partitionsClaimed"), "1");
    api.sql().wait_for("count(*) = 1 from queen.log_consumers where worker_id = $1",
                       {at(reply.body, "leaseId")});
    const auto next = api.ask("GET", "/api/v1/pop/queue/q?consumerGroup=g");
    EXPECT_NE(at(next.body, "partition"), at(reply.body, "partition"));
    EXPECT_EQ(at(next.body, "messages.0.deliveryAttempt"), "1");
}

TEST(PopRoute, OnePartitionAndWhatAutoAckTookAreNeverCut) {
    Api api({.config = "limits: {answer: 2500B}"});
    const std::string payload = json::quoted(std::string(1'000, 'x'));
    api.push("q", "a", payload);
    api.push("q", "a", payload, "tx2");
    EXPECT_EQ(at(api.ask("GET", "/api/v1/pop/queue/q?partitions=2").body, "messages"), "[2]");
    api.push("r", "a", payload);
    api.push("r", "b", payload);
    const auto reply = api.ask("GET", "/api/v1/pop/queue/r?partitions=2&autoAck=true");
    EXPECT_EQ(at(reply.body, "messages"), "[2]");
    EXPECT_EQ(at(reply.body, "partitionsClaimed"), "2");
}

} // namespace
} // namespace queen::test
