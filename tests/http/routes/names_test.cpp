// One rule for names: whatever way a name takes into the broker, the verdict is the same, and a
// name that is taken arrives byte for byte.
#include "base/text/text.hpp"
#include "http/routes/api.hpp"

namespace queen::test {
namespace {

/// The status that every route returns for a name, or 0 and the name that the broker stores.
struct Verdict {
    int status;
    std::string name;
};

constexpr const char* kToEnd = R"({"toEnd":true})";
constexpr const char* kFrom = R"({"subscriptionTimestamp":"2026-11-03"})";

/// Sends the requests of one tenant and compares each response with the verdict.
struct NameCheck {
    /// @param path where a successful response contains the name, if it does
    std::string operator()(const char* method, const std::string& target,
                           const std::string& body = "", const std::string& path = "") const {
        const auto reply = api.ask(method, target, body);
        EXPECT_EQ(reply.status < 300 ? 0 : reply.status, expected.status) << target << reply.body;
        if (expected.status == 0 && !path.empty()) {
            EXPECT_EQ(at(reply.body, path), expected.name) << target;
        }
        return reply.body;
    }

    Verdict expected;
    Api api{};
};

int status_of(const std::string& method, const std::string& target) {
    const int status = Api().ask(method, target).status;
    return status < 300 ? 0 : status;
}

void expect_queue(const std::string& name, const Verdict& expected) {
    const NameCheck check{expected};
    const std::string text = json::quoted(name);
    const std::string path = percent_encode(name);
    if (!name.empty()) {
        check("POST", "/api/v1/configure", R"({"queue":)" + text + "}", "queue");
    }
    check("POST", "/api/v1/push", R"({"items":[{"payload":1,"queue":)" + text + "}]}",
          "0.queueName");
    EXPECT_EQ(check.api.select("select name from queen.queues where tenant_id = $1"),
              expected.name);
    check("GET", "/api/v1/pop/queue/" + path + "?consumerGroup=g", "", "queue");
    check("GET", "/api/v1/pop/queue/" + path + "/partition/Default", "", "queue");
    check("GET", "/api/v1/resources/queues/" + path, "", "name");
    check("GET", "/api/v1/resources/queues/" + path + "/depth");
    check("GET", "/api/v1/resources/queues/" + path + "/sizes");
    check("GET", "/api/v1/timers/" + path);
    check("GET", "/api/v1/timers/" + path + "/key", "", "queue");
    check("POST", "/api/v1/timers", R"([{"op":"cancel","timerKey":"k","queue":)" + text + "}]",
          "results.0.queue");
    check("POST", "/api/v1/consumer-groups/g/queues/" + path + "/seek", kToEnd, "queueName");
    check("DELETE", "/api/v1/consumer-groups/g/queues/" + path, "", "queues.0");
    check("DELETE", "/api/v1/resources/queues/" + path, "", "queue");
    EXPECT_TRUE(check.api.stored_nothing());
}

void expect_partition(const std::string& name, const Verdict& expected) {
    const NameCheck check{expected};
    const std::string path = percent_encode(name);
    check("POST", "/api/v1/push",
          R"({"items":[{"queue":"q","payload":1,"partition":)" + json::quoted(name) + "}]}");
    check("GET", "/api/v1/pop/queue/q/partition/" + path + "?consumerGroup=g", "", "partition");
    check("POST", "/api/v1/consumer-groups/g/queues/q/partitions/" + path + "/seek", kToEnd,
          "partitionName");
    EXPECT_EQ(check.api.cursors("p.name"), expected.name);
}

void expect_group(const std::string& name, const Verdict& expected) {
    const NameCheck check{expected};
    const std::string path = percent_encode(name);
    check.api.push("n.q", "p", "1", "a");
    check.api.push("n.q", "p", "2", "b");
    const auto popped =
        check("GET", "/api/v1/pop/queue/n.q?consumerGroup=" + path, "", "consumerGroup");
    check("GET", "/api/v1/pop?namespace=n&consumerGroup=" + path);
    const std::string address =
        R"("partitionId":")" + at(popped, "partitionId") + R"(","transactionId":)";
    const std::string group = R"(,"consumerGroup":)" + json::quoted(name) + "}";
    check("POST", "/api/v1/ack", "{" + address + "\"a\"" + group);
    EXPECT_EQ(check.api.cursors("committed"), expected.status == 0 ? "0" : "");
    check("POST", "/api/v1/ack/batch", R"({"acknowledgments":[{)" + address + "\"b\"}]" + group);
    EXPECT_EQ(check.api.cursors("committed"), expected.status == 0 ? "1" : "");
    EXPECT_EQ(check.api.cursors("consumer_group"), expected.name);
    if (name.empty()) {
        return; // a path cannot name queue mode this way
    }
    check("GET", "/api/v1/consumer-groups/" + path);
    if (name != "__QUEUE_MODE__") { // queue mode has no subscription
        check("POST", "/api/v1/consumer-groups/" + path + "/subscription", kFrom, "consumerGroup");
    }
    check("DELETE", "/api/v1/consumer-groups/" + path, "", "consumerGroup");
    EXPECT_EQ(check.api.cursors("consumer_group"), "");
}

void expect_everywhere(const std::string& name, const Verdict& expected) {
    SCOPED_TRACE("name \"" + name.substr(0, 40) + "\" of " + std::to_string(name.size()) +
                 " bytes");
    expect_queue(name, expected);
    expect_partition(name, expected);
    expect_group(name, expected);
}

TEST(Names, OddNamesAreTakenByteForByteOnEveryRoute) {
    for (const std::string name :
         {"a b",  "a+b",  "a%b",  "a/b",       "ü",      "a&b",       "a\"b",         "a\\b",
          "é",    "日本", "😀",   "'",         "<x>",    "a?b#c=d;e", "%2F",          "...",
          "../x", " ",    "null", "undefined", "Orders", "orders",    "x:y@z!$&'()*,"}) {
        expect_everywhere(name, {0, name});
    }
}

TEST(Names, LimitsAreTheSameEverywhere) {
    // 36 bytes of tenant + queue + the longer of group and partition <= 447
    expect_everywhere(std::string(255, 'x'), {0, std::string(255, 'x')});
    for (const std::string& name : {std::string(256, 'x'), std::string(5'000, 'x')}) {
        expect_everywhere(name, {413, ""});
    }
    const std::string twin = std::string(63, 'x');
    expect_everywhere(twin + "one", {0, twin + "one"});
    expect_everywhere(twin + "two", {0, twin + "two"});
}

TEST(Names, UnusableNamesAreRefusedTheSameEverywhere) {
    using namespace std::string_literals;
    for (const std::string& name : {"."s, ".."s, "a\tb"s,
                                    "a\x1f"
                                    "b"s,
                                    "a\0b"s, "\x7f"s, "a\xc2\x85z"s, "\n"s}) {
        expect_everywhere(name, {400, ""});
    }
}

TEST(Names, EmptyOnesMeanTheSameOnEveryWayIn) {
    expect_queue("", {400, ""});
    expect_partition("", {0, "Default"});
    expect_group("", {0, "__QUEUE_MODE__"});
}

TEST(Names, TheReservedWordIsQueueModeItself) {
    expect_group("__QUEUE_MODE__", {0, "__QUEUE_MODE__"});
}

TEST(Names, NamesUsedTogetherHaveABudget) {
    const std::string queue(200, 'q');
    const std::string fits(211, 'x'); // 36 + 200 + 211 = 447
    const std::string over(212, 'x');
    const auto push = [&](const std::string& partition) {
        Api api;
        return api
            .ask("POST", "/api/v1/push",
                 R"({"items":[{"queue":")" + queue + R"(","partition":")" + partition +
                     R"(","payload":1}]})")
            .status;
    };
    EXPECT_EQ(push(fits), 201);
    EXPECT_EQ(push(over), 413);
    EXPECT_EQ(status_of("GET", "/api/v1/pop/queue/" + queue + "/partition/" + fits), 0);
    EXPECT_EQ(status_of("GET", "/api/v1/pop/queue/" + queue + "/partition/" + over), 413);
    EXPECT_EQ(status_of("GET", "/api/v1/pop/queue/" + queue + "?consumerGroup=" + fits), 0);
    EXPECT_EQ(status_of("GET", "/api/v1/pop/queue/" + queue + "?consumerGroup=" + over), 413);
    EXPECT_EQ(status_of("DELETE", "/api/v1/consumer-groups/" + over + "/queues/" + queue), 413);
    Api api;
    const auto reply = api.ask("GET", "/api/v1/pop/queue/" + queue + "?consumerGroup=" + over);
    EXPECT_EQ(at(reply.body, "code"), "name_too_long");
}

TEST(Names, PlusStaysPlusInAPathAndIsASpaceInAQuery) {
    for (const auto& [target, names] : {std::pair{"a+b?consumerGroup=c+d", "a+b/c d"},
                                        {"a%2Bb?consumerGroup=c%2Bd", "a+b/c+d"},
                                        {"a%20b?consumerGroup=c%20d", "a b/c d"},
                                        {"a%252Fb?consumerGroup=a%2525", "a%2Fb/a%25"}}) {
        const Api api;
        api.ask("GET", std::string("/api/v1/pop/queue/") + target);
        EXPECT_EQ(
            api.select("select q.name || '/' || consumer_group from queen.queues q join "
                       "queen.consumer_groups_metadata on queue_id = q.id where q.tenant_id = $1"),
            names);
    }
}

TEST(Names, DecodingHappensOnce) {
    Api api;
    const auto reply = api.ask("DELETE", "/api/v1/resources/queues/a%2Fpartition%2Fb");
    EXPECT_EQ(at(reply.body, "queue"), "a/partition/b");
}

TEST(Names, LabelsFollowTheRuleToo) {
    EXPECT_EQ(status_of("GET", "/api/v1/pop?namespace=" + std::string(256, 'x')), 413);
    EXPECT_EQ(status_of("GET", "/api/v1/pop?task=a%00"), 400);
    Api api;
    const auto reply = api.ask("POST", "/api/v1/configure", R"({"queue":"q","namespace":"a\tb"})");
    EXPECT_EQ(reply.status, 400);
    EXPECT_EQ(at(reply.body, "invalid"), "namespace");
}

} // namespace
} // namespace queen::test
