#include "at_server.hpp"

#include <gmock/gmock.h>

namespace queen::ctl::testing {
namespace {

using ::testing::HasSubstr;

Reaction reply(std::string body, int status = 200) {
    return {status, std::move(body), {}, false};
}

TEST(DeliveryCommands, PausesResumesAndPurgesAQueue) {
    const ScriptedServer server(
        in_order({reply(R"({"paused":true})"), reply(R"({"paused":false})"),
                  reply(R"({"purged":12})"), reply(R"({"error":"Queue not found"})", 404)}));
    EXPECT_EQ(at(server, {"queues", "pause", "a/b"}).out, "a/b is paused\n");
    EXPECT_EQ(at(server, {"queues", "resume", "q"}).out, "q is running\n");
    EXPECT_EQ(at(server, {"queues", "purge", "q"}).out, "q is purged; messages deleted: 12\n");
    EXPECT_EQ(at(server, {"queues", "pause", "q"}).exit, Exit::failed);
    EXPECT_EQ(at(server, {"queues", "purge"}).exit, Exit::usage);
    const auto seen = server.seen();
    ASSERT_EQ(seen.size(), 4U);
    EXPECT_EQ(seen[0].method + " " + seen[0].target, "POST /api/v1/resources/queues/a%2Fb/pause");
    EXPECT_EQ(seen[1].target, "/api/v1/resources/queues/q/resume");
    EXPECT_EQ(seen[2].target, "/api/v1/resources/queues/q/purge");
}

TEST(DeliveryCommands, JobWaitsUntilTheJobHasFinished) {
    const ScriptedServer server(in_order(
        {reply(R"({"state":"running"})"),
         reply(
             R"({"state":"dead","history":{"omitted":3,"rows":[{"kind":"attempt",)"
             R"("name":"Attempt 1","state":"failed","error":"Traceback\nKeyError: \u001b\n"}]}})")}));
    const Outcome outcome = at(server, {"jobs", "show", "q", "a/b", "--wait"});
    EXPECT_EQ(outcome.exit, Exit::failed);
    EXPECT_THAT(outcome.out, HasSubstr("Attempt 1  failed                  KeyError: \\x1b\n"));
    EXPECT_THAT(outcome.out, HasSubstr("earlier events that are no longer stored: 3\n"));
    EXPECT_EQ(server.seen().at(1).target,
              "/api/v1/jobs/q/a%2Fb?wait=true&timeout=1000&withHistory=true");
}

TEST(DeliveryCommands, CancelsAndRetriesJobsAndRunsRetries) {
    const ScriptedServer server(
        in_order({reply(R"({"state":"cancelled"})"), reply(R"({"state":"dead"})"),
                  reply(R"({"state":"waiting"})"),
                  reply(R"({"messages":[{"offset":7,"jobId":"a","lastError":"no route"}]})"),
                  reply(R"({"messages":2})")}));
    EXPECT_THAT(at(server, {"jobs", "cancel", "q", "a"}).out, HasSubstr("cancelled"));
    EXPECT_THAT(at(server, {"jobs", "retry", "q", "a"}).out, HasSubstr("waiting"));
    EXPECT_THAT(at(server, {"retrying", "q"}).out, HasSubstr("no route"));
    EXPECT_EQ(at(server, {"retrying", "q", "--run"}).out, "messages that are due now: 2\n");
    const auto seen = server.seen();
    EXPECT_EQ(seen.at(0).method + " " + seen.at(0).target, "DELETE /api/v1/jobs/q/a");
    EXPECT_EQ(seen.at(2).target, "/api/v1/jobs/q/a/retry");
    EXPECT_EQ(seen.at(4).target, "/api/v1/resources/queues/q/retrying/run");
}

TEST(DeliveryCommands, LeaseReportsEachMessage) {
    const ScriptedServer server(
        in_order({reply(R"({"results":[{"success":true},{"success":false,"error":"lost"}]})")}));
    const Outcome two = at(server, {"lease", "l", "p", "a", "b", "--for", "1m", "--group", "g"});
    EXPECT_EQ(two.exit, Exit::failed);
    EXPECT_EQ(two.out, "MESSAGE  RESULT    ERROR\n"
                       "a        changed\n"
                       "b        rejected  lost\n");
    EXPECT_EQ(server.seen().at(0).target, "/api/v1/lease/l/messages");
    EXPECT_EQ(server.seen().at(0).body,
              R"({"consumerGroup":"g","messages":[)"
              R"({"partitionId":"p","transactionId":"a","leaseMs":60000},)"
              R"({"partitionId":"p","transactionId":"b","leaseMs":60000}]})");

    EXPECT_EQ(at(server, {"lease", "l", "p", "--offset", "4", "--for", "0s"}).exit, Exit::ok);
    EXPECT_EQ(server.seen().at(1).body,
              R"({"messages":[{"partitionId":"p","offset":4,"leaseMs":0}]})");
    EXPECT_EQ(at(server, {"lease", "l", "p", "a"}).err, "queenctl lease: --for is missing\n");
    EXPECT_EQ(at(server, {"lease", "l", "p", "--for", "1s"}).exit, Exit::usage);
}

TEST(DeliveryCommands, DeadLettersOneMessage) {
    const ScriptedServer server(in_order({reply(R"({"offset":3,"consumerGroup":"g"})"),
                                          reply(R"({"error":"already finished"})", 409)}));
    EXPECT_EQ(
        at(server, {"dlq", "add", "p", "t/1", "--group", "g", "--offset", "3", "--error", "x"}).out,
        "dead-lettered offset 3 for g\n");
    EXPECT_EQ(server.seen().at(0).target, "/api/v1/messages/p/t%2F1/dead-letter?offset=3");
    EXPECT_EQ(server.seen().at(0).body, R"({"consumerGroup":"g","error":"x"})");
    const Outcome rejected = at(server, {"dlq", "add", "p", "t"});
    EXPECT_EQ(rejected.exit, Exit::failed);
    EXPECT_THAT(rejected.err, HasSubstr("already finished"));
}

TEST(DeliveryCommands, ReplaysToTheGroupThatFailed) {
    const ScriptedServer server(in_order({reply(R"({"result":"moved"})")}));
    EXPECT_EQ(at(server, {"dlq", "replay", "id", "--to-group"}).exit, Exit::ok);
    EXPECT_EQ(server.seen().at(0).body, R"({"toGroup":true})");
}

TEST(DeliveryCommands, OnlyANackTakesADelay) {
    const ScriptedServer server(in_order({reply(R"([{"success":true}])")}));
    EXPECT_EQ(at(server, {"ack", "p", "t", "--status", "retry", "--delay", "2s"}).exit, Exit::ok);
    EXPECT_THAT(server.seen().at(0).body, HasSubstr(R"("status":"retry","delayMs":2000)"));
    EXPECT_EQ(at(server, {"ack", "p", "t", "--delay", "2s"}).err,
              "queenctl ack: --delay needs --status failed, retry or postponed\n");
}

TEST(DeliveryCommands, PushesWithHeadersAndADelay) {
    const ScriptedServer server([](const Seen& seen) { return all_messages(seen); });
    EXPECT_EQ(at(server, {"push", "q", "--delay", "5m", "--headers", R"({"a":1})"}, "7\n").exit,
              Exit::ok);
    EXPECT_THAT(server.seen().at(0).body,
                HasSubstr(R"("payload":7,"headers":{"a":1},"delayMs":300000})"));
    for (const char* invalid : {"[]", "a=1", "", R"({},"queue":"other")"}) {
        EXPECT_EQ(at(server, {"push", "q", "--headers", invalid}, "7\n").exit, Exit::usage);
    }
    EXPECT_EQ(server.seen().size(), 1U);
}

TEST(DeliveryCommands, TimersCarryHeaders) {
    const ScriptedServer server(in_order(
        {reply(R"({"results":[{"ok":true}]})"), reply(R"({"found":true,"headers":{"a":1}})")}));
    at(server, {"timers", "schedule", "q", "k", "1", "--in", "1s", "--headers", R"({"a":1})"});
    EXPECT_THAT(server.seen().at(0).body, HasSubstr(R"("headers":{"a":1})"));
    EXPECT_THAT(at(server, {"timers", "get", "q", "k"}).out, HasSubstr(R"({"a":1})"));
}

TEST(DeliveryCommands, MessagesShowHeadersAndDeliveries) {
    const ScriptedServer server(in_order(
        {reply(R"({"messages":[{"data":1,"headers":{"k":"v"},"deliveries":[)"
               R"({"consumerGroup":"a","attempts":3,"failures":1,"leaseExpiries":2},)"
               R"({"consumerGroup":"b","attempts":1,"failures":0,"leaseExpiries":null}]}]})")}));
    EXPECT_THAT(at(server, {"messages", "list", "q"}).out,
                HasSubstr(R"({"k":"v"}  a: 3 (1 failed, 2 expired); b: 1)"));
    EXPECT_THAT(at(server, {"pop", "q"}).out, HasSubstr(R"({"k":"v"})"));
}

TEST(DeliveryCommands, ShowsPausedQueuesAndDelayedMessages) {
    const ScriptedServer server(
        in_order({reply(R"({"queues":[{"name":"q","paused":true}]})"),
                  reply(R"({"name":"q","paused":true})"), reply(R"({"delayed":4})")}));
    EXPECT_THAT(at(server, {"queues", "list"}).out, HasSubstr("paused\n"));
    EXPECT_THAT(at(server, {"queues", "show", "q"}).out, HasSubstr("paused\n"));
    EXPECT_THAT(at(server, {"queues", "depth", "q"}).out,
                HasSubstr("delayed: 4 of the pending messages\n"));
}

} // namespace
} // namespace queen::ctl::testing
