#include "http/routes/api.hpp"

namespace queen::test {
namespace {

struct Asked {
    const char* method;
    const char* path;
};

// Queen MQ routes that this broker does not have.
constexpr Asked kOutOfScope[] = {
    {"PUT", "/api/v1/system/anything/else"}, {"GET", "/api/v1/system/raft/membership"},
    {"POST", "/api/v1/ephemeral/push"},      {"GET", "/api/v1/ephemeral/queues/q/depth"},
    {"POST", "/internal/api/notify"},        {"GET", "/api/v1/connectors"},
    {"GET", "/api/v1/raft/status"},          {"GET", "/api/v1/resources/quota"},
};

TEST(Router, EveryRouteOfTheApiHasAnEntry) {
    Api api;
    for (const auto& [method, path, role] : operations_of(api)) {
        const auto reply = api.send(method, path).read();
        EXPECT_LT(reply.status, 500) << method << " " << path << reply.body;
        if (path != "/" && !path.starts_with("/console/") &&
            !path.starts_with("/api/v1/analytics/")) {
            EXPECT_NE(reply.body, R"({"error":"Not Found","code":"no_such_route"})")
                << method << " " << path;
        }
    }
    for (const Asked& asked : kOutOfScope) {
        const auto reply = api.ask(asked.method, asked.path, "{}");
        EXPECT_EQ(reply.status, 404) << asked.method << " " << asked.path;
        EXPECT_EQ(at(reply.body, "code"), "no_such_route");
    }
}

TEST(Router, AnUnknownRouteIsAJson404) {
    Api api;
    for (const Asked& asked : {Asked{"GET", "/api/v1/nothing"},
                               {"GET", "/api/v1/queues/q/clear"},
                               {"GET", "/api/v1/resources/partitions"},
                               {"POST", "/api/v1/messages/p/t/dlq"},
                               {"GET", "/auth/nothing"},
                               {"POST", "/elsewhere"},
                               {"GET", "/index.html"},
                               {"GET", "/api/v1/push/"},
                               {"GET", "//health"},
                               {"GET", "/api/v1/kv/ns"}}) {
        const auto reply = api.ask(asked.method, asked.path);
        EXPECT_EQ(reply.status, 404) << asked.method << " " << asked.path;
        EXPECT_EQ(reply.body, R"({"error":"Not Found","code":"no_such_route"})");
    }
}

TEST(Router, AWrongMethodIs405WithAllow) {
    Api api;
    const auto push = api.ask("GET", "/api/v1/push");
    EXPECT_EQ(push.status, 405);
    EXPECT_EQ(header(push, "Allow"), "POST");
    EXPECT_EQ(at(push.body, "code"), "method_not_allowed");
    EXPECT_EQ(header(api.ask("PATCH", "/api/v1/resources/queues/q"), "Allow"), "DELETE, GET, HEAD");
    EXPECT_EQ(header(api.ask("POST", "/health"), "Allow"), "GET, HEAD");
}

TEST(Router, HeadIsAnsweredLikeGet) {
    Api api;
    const auto get = api.ask("GET", "/status");
    const auto head = api.ask("HEAD", "/status");
    EXPECT_EQ(head.status, 200);
    EXPECT_EQ(head.header("Content-Length"), std::to_string(get.body.size()));
    EXPECT_EQ(api.ask("HEAD", "/health").status, 200);
    EXPECT_EQ(api.ask("HEAD", "/api/v1/nothing").status, 404);
}

TEST(Router, HeadTakesNoMessages) {
    Api api;
    for (const char* path :
         {"/api/v1/pop/queue/q", "/api/v1/pop/queue/q/partition/p", "/api/v1/pop?namespace=n"}) {
        const auto reply = api.ask("HEAD", path);
        EXPECT_EQ(reply.status, 405) << path;
        EXPECT_EQ(header(reply, "Allow"), "GET");
    }
    EXPECT_TRUE(api.stored_nothing());
}

TEST(Router, LiteralsWinOverParametersAndOtherMethodsStillReachThem) {
    Api api;
    // DELETE exists for `:group` only; a group may be called "lagging".
    EXPECT_EQ(at(api.ask("DELETE", "/api/v1/consumer-groups/lagging").body, "consumerGroup"),
              "lagging");
}

TEST(Router, AQueryThatCannotBeDecodedIs400OnEveryRoute) {
    Api api;
    for (const char* target :
         {"/status?x=%zz", "/api/v1/resources/queues?namespace=%ff", "/api/v1/dlq?%2"}) {
        const auto reply = api.ask("GET", target);
        EXPECT_EQ(reply.status, 400) << target;
        EXPECT_EQ(at(reply.body, "code"), "bad_request");
    }
    EXPECT_EQ(api.ask("POST", "/api/v1/push?%", R"({"items":[]})").status, 400);
    EXPECT_TRUE(api.stored_nothing());
}

TEST(Router, APathThatCannotBeDecodedIs400) {
    Api api;
    for (const char* path : {"/api/v1/pop/queue/%", "/api/v1/pop/queue/%4", "/api/v1/pop/queue/%zz",
                             "/api/v1/pop/queue/%FF", "/api/v1/pop/queue/%C3"}) {
        const auto reply = api.ask("GET", path);
        EXPECT_EQ(reply.status, 400) << path;
        EXPECT_EQ(at(reply.body, "code"), "bad_request");
    }
}

} // namespace
} // namespace queen::test
