#include "at_server.hpp"

#include <gmock/gmock.h>
#include <pty.h>

namespace queen::ctl::testing {
namespace {

using ::testing::HasSubstr;

TEST(QueueCommands, QueuesListsThem) {
    ScriptedServer server(in_order(
        {{200,
          R"({"queues":[{"name":"orders","partitions":12,"createdAt":"2026-01-01T00:00:00.000Z",)"
          R"("messages":{"total":1000,"pending":3,"processing":0}},{"name":"büro","partitions":1,)"
          R"("createdAt":"2026-01-02T00:00:00.000Z","messages":{"total":5,"pending":5,"processing":2}}]})",
          {},
          false}}));
    const Outcome outcome = at(server, {"queues", "list"});
    EXPECT_EQ(outcome.exit, Exit::ok) << outcome.err;
    EXPECT_EQ(outcome.out,
              "QUEUE   PARTITIONS  TOTAL  PENDING  PROCESSING  CREATED\n"
              "orders          12   1000        3           0  2026-01-01T00:00:00.000Z\n"
              "büro             1      5        5           2  2026-01-02T00:00:00.000Z\n");
    EXPECT_EQ(server.seen().at(0).target, "/api/v1/resources/queues");
    EXPECT_THAT(at(server, {"queues", "list", "--json"}).out, HasSubstr("{\"queues\":[{\"name\":"));
}

TEST(QueueCommands, QueueShowsFactsOptionsAndPartitions) {
    ScriptedServer server(in_order(
        {{200,
          R"({"id":"i","name":"orders","namespace":"shop","task":"","createdAt":"2026","partitions":[)"
          R"({"id":"id-1","name":"p","stats":{"total":3,"pending":1,"processing":1,"completed":1,)"
          R"("failed":null,"deadLetter":0},"oldestMessage":"a","newestMessage":null}],)"
          R"("totals":{"total":3,"pending":1,"processing":1,"completed":1,"deadLetter":0},)"
          R"("retainedBytes":77,"options":{"leaseTime":300,"deadLetterQueue":true}})",
          {},
          false},
         {404, R"({"error":"Queue not found"})", {}, false}}));
    const Outcome outcome = at(server, {"queues", "show", "orders/eu"});
    EXPECT_EQ(outcome.exit, Exit::ok) << outcome.err;
    EXPECT_EQ(
        outcome.out,
        "QUEUE            orders\n"
        "namespace        shop\n"
        "task\n"
        "created          2026\n"
        "bytes            77\n"
        "leaseTime        300\n"
        "deadLetterQueue  true\n"
        "\n"
        "PARTITION  TOTAL  PENDING  PROCESSING  COMPLETED  DEAD  OLDEST  NEWEST  PARTITION ID\n"
        "p              3        1           1          1     0  a               id-1\n"
        "(all)          3        1           1          1     0\n");
    EXPECT_EQ(server.seen().at(0).target, "/api/v1/resources/queues/orders%2Feu");
    const Outcome missing = at(server, {"queues", "show", "x"});
    EXPECT_EQ(missing.exit, Exit::failed);
    EXPECT_EQ(missing.err, "queenctl queues show: the broker returned 404: Queue not found\n");
}

TEST(QueueCommands, ConfigureSendsTypedValuesAndItsMode) {
    ScriptedServer server(
        in_order({{200,
                   R"({"configured":true,"namespace":"shop","task":"","options":{"leaseTime":60}})",
                   {},
                   false}}));
    const Outcome outcome =
        at(server, {"queues", "configure", "orders", "leaseTime=60", "deadLetterQueue=false",
                    "retentionSinkHold=7", "namespace=shop", "retryLimit=null", "--replace"});
    EXPECT_EQ(outcome.exit, Exit::ok) << outcome.err;
    EXPECT_EQ(outcome.out, "OPTION     VALUE\nnamespace  shop\ntask\nleaseTime  60\n");
    EXPECT_EQ(server.seen().at(1).body,
              R"({"queue":"orders","mode":"replace","namespace":"shop","options":{"leaseTime":60,)"
              R"("deadLetterQueue":false,"retentionSinkHold":"7","retryLimit":null}})");
    EXPECT_EQ(at(server, {"queues", "configure", "orders", "--merge"}).exit, Exit::ok);
    EXPECT_EQ(server.seen().at(2).body, R"({"queue":"orders","mode":"merge","options":{}})");
    EXPECT_EQ(at(server, {"queues", "configure", "orders"}).exit, Exit::ok);
    EXPECT_EQ(server.seen().at(3).body, R"({"queue":"orders","mode":"merge","options":{}})");
}

TEST(QueueCommands, ConfigureRejectsAReplaceThatContradictsAnotherArgument) {
    ScriptedServer server(in_order({{200, "{}", {}, false}}));
    for (const char* word : {"--merge", "--reset=ttl", "encryptionEnabled=false"}) {
        EXPECT_THAT(at(server, {"queues", "configure", "q", "--replace", word}).err,
                    HasSubstr("queenctl queues configure: --replace "));
    }
    EXPECT_TRUE(server.seen().empty());
}

const Reaction kConfiguredQueue{
    200,
    R"({"name":"shop.bill","namespace":"shop","task":"bill","unsetOptions":["retryDelay"],"options":{"leaseTime":300,)"
    R"("retryLimit":9,"retryDelay":0,"ttl":3600,"maxSize":5,"encryptionEnabled":true,"retentionSeconds":60}})",
    {},
    false};

TEST(QueueCommands, QueueMarksTheOptionsWithoutEffect) {
    ScriptedServer server(in_order({kConfiguredQueue}));
    EXPECT_THAT(at(server, {"queues", "show", "shop.bill"}).out,
                HasSubstr("retryDelay         0\n"
                          "ttl                3600\n"
                          "maxSize            5 (no effect: it is only stored)\n"
                          "encryptionEnabled  true\n"
                          "retentionSeconds   60 (no effect: retentionEnabled is false)\n"));
}

TEST(QueueCommands, ConfigureListsWhatItResets) {
    ScriptedServer server(in_order({kConfiguredQueue}));
    const Outcome outcome =
        at(server, {"queues", "configure", "shop.bill", "retryLimit=5", "task=x", "--replace"});
    EXPECT_EQ(outcome.exit, Exit::ok);
    EXPECT_EQ(outcome.err, "warning: --replace also resets:\n"
                           "  namespace: shop -> (not set)\n"
                           "  maxSize: 5 -> 0\n"
                           "  ttl: 3600 -> 0\n"
                           "  retentionSeconds: 60 -> 0\n");
    EXPECT_EQ(server.seen().back().method, "POST");
    EXPECT_EQ(at(server, {"queues", "configure", "shop.bill"}).err, "");
}

TEST(QueueCommands, ConfigureAsksOnATerminalBeforeItResets) {
    const auto is_sent = [](const std::string& typed, std::vector<std::string> words) {
        ScriptedServer server(in_order({kConfiguredQueue}));
        int ends[2] = {-1, -1};
        EXPECT_EQ(::openpty(&ends[0], &ends[1], nullptr, nullptr, nullptr), 0);
        const Descriptor keyboard(ends[0]), in(ends[1]);
        EXPECT_EQ(::write(keyboard.get(), typed.data(), typed.size()), std::ssize(typed));
        std::ostringstream out;
        queen::test::ManualClock clock;
        Terminal terminal{in.get(), out, out, true, true, clock, {}, {}};
        words.insert(words.begin(),
                     {"queues", "configure", "shop.bill", "--replace", "--url", server.url()});
        const Exit exit = run(words, terminal);
        const bool sent = server.seen().back().method == "POST";
        EXPECT_EQ(exit, sent ? Exit::ok : Exit::failed);
        return sent;
    };
    EXPECT_TRUE(is_sent("Y\n", {}));
    EXPECT_FALSE(is_sent("\n", {}));
    EXPECT_FALSE(is_sent("no\n", {}));
    EXPECT_TRUE(is_sent("no\n", {"--yes"}));
}

TEST(QueueCommands, EachWarningOfTheBrokerIsPrintedOnce) {
    ScriptedServer server(
        in_order({{200, "{}", {{"X-Queen-Warning", "option x has no effect"}}, false}}));
    const Outcome outcome = at(server, {"queues", "configure", "q", "--replace"});
    EXPECT_EQ(server.seen().size(), 2u);
    EXPECT_EQ(outcome.exit, Exit::ok);
    EXPECT_EQ(outcome.err, "warning: option x has no effect\n");
}

TEST(QueueCommands, ConfigureKnowsTheOptions) {
    ScriptedServer server(in_order({{200, "{}", {}, false}}));
    EXPECT_EQ(at(server, {"queues", "configure", "q", "leasetime=60"}).err,
              "queenctl queues configure: unknown option leasetime; did you mean leaseTime?\n");
    EXPECT_THAT(at(server, {"queues", "configure", "q", "x=60"}).err,
                HasSubstr("unknown option x; valid options: namespace, task, "));
    EXPECT_EQ(at(server, {"queues", "configure", "q", "leaseTime"}).err,
              "queenctl queues configure: \"leaseTime\" is not OPTION=VALUE\n");
    EXPECT_EQ(at(server, {"queues", "configure", "q", "task=a", "task=b"}).err,
              "queenctl queues configure: task is given twice\n");
    EXPECT_EQ(at(server, {"queues", "configure"}).exit, Exit::usage);
    EXPECT_TRUE(server.seen().empty());
}

TEST(QueueCommands, DeleteSaysWhetherThereWasOne) {
    ScriptedServer server(in_order(
        {{200, R"({"deleted":true,"existed":true})", {}, false},
         {200, R"({"deleted":false,"existed":false,"message":"Queue not found"})", {}, false}}));
    EXPECT_EQ(at(server, {"queues", "delete", "a b"}).out, "a b is deleted\n");
    EXPECT_EQ(server.seen().at(0).method, "DELETE");
    EXPECT_EQ(server.seen().at(0).target, "/api/v1/resources/queues/a%20b");
    const Outcome absent = at(server, {"queues", "delete", "x"});
    EXPECT_EQ(absent.out, "x did not exist, nothing was deleted\n");
    EXPECT_EQ(absent.exit, Exit::ok);
}

TEST(QueueCommands, HealthTellsHealthyFromNot) {
    ScriptedServer server(in_order(
        {{200, R"({"status":"healthy","database":"connected","version":"0.1.0"})", {}, false},
         {503, R"({"status":"unhealthy","database":"disconnected","version":"0.1.0"})", {}, false},
         {200, "ok", {}, false}}));
    const Outcome healthy = at(server, {"health"});
    EXPECT_EQ(healthy.exit, Exit::ok);
    EXPECT_EQ(healthy.out, "healthy, database connected, version 0.1.0\n");
    const Outcome unhealthy = at(server, {"health"});
    EXPECT_EQ(unhealthy.exit, Exit::failed);
    EXPECT_EQ(unhealthy.out, "unhealthy, database disconnected, version 0.1.0\n");
    EXPECT_EQ(at(server, {"health"}).exit, Exit::failed); // some other server
}

} // namespace
} // namespace queen::ctl::testing
