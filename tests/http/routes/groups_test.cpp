#include "base/text/text.hpp"
#include "http/routes/api.hpp"

namespace queen::test {
namespace {

using testing::HasSubstr;

constexpr const char* kGroup = "/api/v1/consumer-groups/g";
const std::string kSeek = std::string(kGroup) + "/queues/q/seek";
const std::string kSeekPartition = std::string(kGroup) + "/queues/q/partitions/p/seek";
const std::string kSubscription = std::string(kGroup) + "/subscription";

/// Registers group "g" on one message in partition "p" of queue "q".
void subscribe(const Api& api, const std::string& queue = "q", const std::string& group = "g") {
    api.push(queue, "p", "1", group);
    api.ask("GET", "/api/v1/pop/queue/" + percent_encode(queue) + "?consumerGroup=" + group);
}

TEST(GroupsRoute, TheListTakesAPage) {
    Api api;
    subscribe(api, "a/b");
    subscribe(api, "q");
    subscribe(api, "q", "h");
    const auto page = [&](const std::string& query) {
        const auto body = api.ask("GET", "/api/v1/consumer-groups?" + query).body;
        return at(body, "") + " " + at(body, "0.name") + " " + at(body, "0.queueName");
    };
    EXPECT_EQ(page("limit=2&after=g&afterQueue=a%2Fb"), "[2] g q");
    EXPECT_EQ(page("after=g&afterQueue="), "[1] h q");
    EXPECT_EQ(page("limit=0"), "[1] g a/b");
    EXPECT_EQ(api.ask("GET", "/api/v1/consumer-groups?limit=many").status, 400);
    EXPECT_EQ(api.ask("GET", "/api/v1/consumer-groups?afterQueue=q").status, 400);
}

TEST(GroupsRoute, DetailIsByQueueAnd404ForAnUnknownGroup) {
    Api api;
    subscribe(api, "a/b");
    subscribe(api, "q");
    EXPECT_EQ(at(api.ask("GET", kGroup).body, ""), "{2}");
    EXPECT_EQ(at(api.ask("GET", std::string(kGroup) + "?queue=a%2Fb").body, ""), "{1}");
    const auto reply = api.ask("GET", "/api/v1/consumer-groups/other");
    EXPECT_EQ(reply.status, 404);
    EXPECT_EQ(reply.body, R"({"error":"Consumer group not found","code":"not_found"})");
}

TEST(GroupsRoute, ParametersThatCannotBeReadAre400AndAskNobody) {
    Api api;
    for (const auto& [method, target, says] :
         {std::array<std::string, 3>{"GET", "/api/v1/consumer-groups/lagging?minLagSeconds=x",
                                     "minLagSeconds must be a whole number from 0 to 2147483647"},
          {"GET", "/api/v1/consumer-groups/lagging?minLagSeconds=-1", "minLagSeconds must be"},
          {"GET", "/api/v1/consumer-groups/lagging?minLagSeconds=9999999999",
           "minLagSeconds must be"},
          {"GET", "/api/v1/consumer-groups/lagging?minLagSeconds=1.5", "minLagSeconds must be"},
          {"GET", "/api/v1/consumer-groups/lagging?minLagSeconds=1&minLagSeconds=2",
           "given more than once"},
          {"GET", "/api/v1/consumer-groups/lagging?limit=0", "limit must be a whole number from 1"},
          {"GET", "/api/v1/consumer-groups/lagging?limit=10001", "limit must be"},
          {"GET", "/api/v1/consumer-groups/g?queue=", "queue"},
          {"GET", "/api/v1/consumer-groups/g?queue=a&queue=b", "given more than once"},
          {"DELETE", "/api/v1/consumer-groups/g?deleteMetadata=yes",
           "deleteMetadata must be true or false"},
          {"DELETE", "/api/v1/consumer-groups/g/queues/q?deleteMetadata=", "deleteMetadata"}}) {
        const auto reply = api.ask(method, target);
        EXPECT_EQ(reply.status, 400) << target;
        EXPECT_THAT(at(reply.body, "error"), HasSubstr(says)) << target;
    }
}

// An empty variable in a script must not delete the cursors of everybody who names no group.
TEST(GroupsRoute, APathThatNamesNoGroupIs400) {
    Api api;
    for (const auto& [method, target] :
         {std::pair{"GET", "/api/v1/consumer-groups/"},
          {"DELETE", "/api/v1/consumer-groups/"},
          {"DELETE", "/api/v1/consumer-groups//queues/q"},
          {"POST", "/api/v1/consumer-groups//subscription"},
          {"POST", "/api/v1/consumer-groups//queues/q/seek"},
          {"POST", "/api/v1/consumer-groups//queues/q/partitions/p/seek"}}) {
        const auto reply = api.ask(method, target);
        EXPECT_EQ(reply.status, 400) << target;
        EXPECT_THAT(at(reply.body, "error"), HasSubstr("__QUEUE_MODE__"));
    }
    EXPECT_EQ(api.ask("DELETE", "/api/v1/consumer-groups/__QUEUE_MODE__").status, 200);
}

TEST(GroupsRoute, DeleteSaysWhatIsGone) {
    Api api;
    subscribe(api);
    EXPECT_EQ(api.ask("DELETE", kGroup).body,
              R"({"success":true,"consumerGroup":"g","deletedPartitions":1,"metadataDeleted":true,)"
              R"("queues":["q"],)"
              R"("unfinishedMessages":1,"unfinishedReplays":0})");
    EXPECT_EQ(api.ask("DELETE", std::string(kGroup) + "/queues/a%2Fb?deleteMetadata=false").body,
              R"({"success":true,"consumerGroup":"g","queueName":"a/b","deletedPartitions":0,)"
              R"("metadataDeleted":false,"queues":[],)"
              R"("unfinishedMessages":0,"unfinishedReplays":0})");
}

TEST(GroupsRoute, SubscriptionIsEchoedAsItTookEffect) {
    Api api;
    subscribe(api);
    EXPECT_EQ(
        api.ask("POST", kSubscription, R"({"subscriptionTimestamp":"2026-11-03T14:45:27+05:30"})")
            .body,
        R"({"success":true,"consumerGroup":"g","newTimestamp":"2026-11-03T09:15:27.000000Z",)"
        R"("rowsUpdated":1})");
    api.ask("DELETE", kGroup);
    const auto unknown =
        api.ask("POST", kSubscription, R"({"subscriptionTimestamp":"2026-11-03"})");
    EXPECT_EQ(unknown.status, 200);
    EXPECT_EQ(at(unknown.body, "rowsUpdated"), "0");
    const auto queue_mode = api.ask("POST", "/api/v1/consumer-groups/__QUEUE_MODE__/subscription",
                                    R"({"subscriptionTimestamp":"2026-11-03"})");
    EXPECT_EQ(queue_mode.status, 400);
    EXPECT_EQ(at(queue_mode.body, "success"), "false");
}

TEST(GroupsRoute, SeekSaysWhereTheCursorsAre) {
    Api api;
    subscribe(api);
    EXPECT_EQ(
        api.ask("POST", kSeek, R"({"toEnd":true})").body,
        R"({"success":true,"consumerGroup":"g","queueName":"q","partitionName":null,"seekToEnd":)"
        R"(true,"targetTimestamp":null,"partitionsUpdated":1,"updated":true})");
    EXPECT_EQ(
        api.ask("POST", kSeek, R"({"timestamp":"2026-11-03T09:15:27.5Z","toEnd":false})").body,
        R"({"success":true,"consumerGroup":"g","queueName":"q","partitionName":null,"seekToEnd":)"
        R"(false,"targetTimestamp":"2026-11-03T09:15:27.500000Z","partitionsUpdated":1,"updated":)"
        R"(true})");
    EXPECT_EQ(
        api.ask("POST", kSeekPartition, R"({"toEnd":true,"timestamp":null})").body,
        R"({"success":true,"consumerGroup":"g","queueName":"q","partitionName":"p","seekToEnd":)"
        R"(true,"targetTimestamp":null,"partitionsUpdated":1,"updated":true})");
}

// A missing body means the end for one partition; for a whole queue that would be too easily done.
TEST(GroupsRoute, NoBodyMeansTheEndOfOnePartitionOnly) {
    Api api;
    subscribe(api);
    for (const char* body : {"", " \r\n"}) {
        EXPECT_EQ(at(api.ask("POST", kSeekPartition, body).body, "seekToEnd"), "true");
        EXPECT_EQ(api.ask("POST", kSeek, body).status, 400);
    }
    EXPECT_EQ(api.ask("POST", kSeekPartition, "{}").status, 400);
}

TEST(GroupsRoute, SeeksThatCannotBeReadAre400AndMoveNothing) {
    Api api;
    const auto refused = [&](const std::string& body) {
        const auto reply = api.ask("POST", kSeek, body);
        EXPECT_EQ(reply.status, 400) << body;
        return reply.body;
    };
    EXPECT_EQ(refused("{}"),
              R"({"success":false,"error":"Must specify toEnd=true or a timestamp","code":)"
              R"("bad_request"})");
    EXPECT_EQ(refused(R"({"toEnd":false})"), refused("{}"));
    EXPECT_EQ(refused(R"({"toEnd":null,"timestamp":null})"), refused("{}"));
    EXPECT_THAT(refused(R"({"toEnd":true,"timestamp":"2026-11-03"})"), HasSubstr("not both"));
    EXPECT_THAT(refused(R"({"toEnd":"true"})"), HasSubstr("toEnd must be true or false"));
    EXPECT_THAT(refused(R"({"toEnd":1})"), HasSubstr("toEnd must be true or false"));
    EXPECT_THAT(refused("{"), HasSubstr("bad body: "));
    EXPECT_THAT(refused("[]"), HasSubstr("bad body: the body is not an object"));
    EXPECT_THAT(refused("\"x\""), HasSubstr("\"code\":\"bad_body\""));
    EXPECT_EQ(api.ask("POST", kSeek, std::string(70'000, ' ') + "{}").status, 413);
}

TEST(GroupsRoute, TimesThatCanBeReadAreTheSamePointWhateverTheirForm) {
    Api api;
    subscribe(api);
    const std::string moment = "2026-11-03T09:15:27.000000Z";
    for (const std::string time :
         {"2026-11-03T09:15:27Z", "2026-11-03T09:15:27", "2026-11-03 09:15:27",
          "2026-11-03T14:45:27+05:30", "2026-11-03T14:45:27 05:30", "2026-11-03T05:45:27-03:30",
          "2026-11-03T09:15:27.000Z", "2026-11-03T09:15:27.000000999Z", "2026-11-03T10:15:27+01"}) {
        EXPECT_EQ(
            at(api.ask("POST", kSeek, R"({"timestamp":")" + time + "\"}").body, "targetTimestamp"),
            moment)
            << time;
        EXPECT_EQ(
            at(api.ask("POST", kSubscription, R"({"subscriptionTimestamp":")" + time + "\"}").body,
               "newTimestamp"),
            moment)
            << time;
    }
    for (const char* body :
         {R"({"timestamp":"2026-11-02T24:00:00Z"})", R"({"timestamp":"2026-11-03"})"}) {
        EXPECT_EQ(at(api.ask("POST", kSeek, body).body, "targetTimestamp"),
                  "2026-11-03T00:00:00.000000Z");
    }
}

TEST(GroupsRoute, TimesThatCannotBeReadAre400AndMoveNothing) {
    Api api;
    for (const char* time : {R"("yesterday")", R"("")", "1793697327000", R"("1793697327000")",
                             R"("now")", "true", "{}", R"("2026-11-03T25:00:00Z")",
                             R"("2026-13-03T09:15:27Z")", R"("2026-11-03T09:15:27Z ")"}) {
        const std::string text(time);
        const auto seek = api.ask("POST", kSeek, R"({"timestamp":)" + text + "}");
        EXPECT_EQ(seek.status, 400) << time;
        EXPECT_EQ(at(seek.body, "success"), "false");
        EXPECT_THAT(at(seek.body, "error"), HasSubstr("timestamp must be a time"));
        EXPECT_EQ(api.ask("POST", kSeekPartition, R"({"timestamp":)" + text + "}").status, 400);
        const auto subscription =
            api.ask("POST", kSubscription, R"({"subscriptionTimestamp":)" + text + "}");
        EXPECT_EQ(subscription.status, 400) << time;
        EXPECT_THAT(at(subscription.body, "error"), HasSubstr("subscriptionTimestamp is invalid"));
    }
    for (const char* body : {"", "{}", R"({"subscriptionTimestamp":null})"}) {
        EXPECT_EQ(at(api.ask("POST", kSubscription, body).body, "error"),
                  "subscriptionTimestamp is required");
    }
}

TEST(GroupsRoute, WhatTheStoreDoesNotKnowIs404) {
    Api api;
    subscribe(api);
    for (const auto& [path, text] :
         {std::pair{"g/queues/r", "Queue not found or has no partitions"},
          {"g/queues/q/partitions/x", "Partition not found"}}) {
        const auto reply = api.ask("POST", std::string("/api/v1/consumer-groups/") + path + "/seek",
                                   R"({"toEnd":true})");
        EXPECT_EQ(reply.status, 404);
        EXPECT_EQ(reply.body,
                  std::string(R"({"success":false,"error":")") + text + R"(","code":"not_found"})");
    }
}

TEST(GroupsRoute, FaultsOfTheStoreAreOurs) {
    Api api;
    const FailingFunctions failing(api, "consumer_group", "42883", "no such function");
    EXPECT_EQ(at(api.ask("POST", kSeek, R"({"toEnd":true})").body, "error"),
              "seek failed: no such function");
    EXPECT_EQ(at(api.ask("DELETE", kGroup).body, "error"), "delete failed: no such function");
    EXPECT_EQ(at(api.ask("GET", "/api/v1/consumer-groups").body, "error"),
              "list failed: no such function");
}

} // namespace
} // namespace queen::test
