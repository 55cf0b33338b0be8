#include "http/routes/api.hpp"

namespace queen::test {
namespace {

TEST(Resources, DeleteIs200WhetherOrNotThereWasAQueue) {
    Api api;
    api.push("q");
    auto reply = api.ask("DELETE", "/api/v1/resources/queues/q");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(reply.body, R"({"deleted":true,"existed":true,"queue":"q"})");
    reply = api.ask("DELETE", "/api/v1/resources/queues/q");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(reply.body, R"({"deleted":false,"existed":false,"queue":"q",)"
                          R"("message":"Queue not found, nothing was deleted"})");
    const FailingFunctions failing(api, "^delete_queue", "57014");
    EXPECT_EQ(api.ask("DELETE", "/api/v1/resources/queues/q").status, 503);
}

TEST(Resources, TheListIgnoresLabels) {
    Api api;
    api.push("q");
    for (const char* target : {"/api/v1/resources/queues", "/api/v1/resources/queues?stats=live",
                               "/api/v1/resources/queues?namespace=x&task=y"}) {
        const auto reply = api.ask("GET", target);
        EXPECT_EQ(reply.status, 200);
        EXPECT_EQ(at(reply.body, "queues.0.name"), "q");
    }
    const FailingFunctions failing(api, "^list_|^resources_overview");
    EXPECT_EQ(at(api.ask("GET", "/api/v1/resources/queues").body, "error"), "list failed: boom");
}

TEST(Resources, StatsMayAskForCachedFiguresAndNothingElse) {
    Api api;
    for (const char* stats : {"stats=old", "stats=", "stats=live&stats=live"}) {
        const auto reply = api.ask("GET", std::string("/api/v1/resources/queues?") + stats);
        EXPECT_EQ(reply.status, 400) << stats;
        EXPECT_EQ(at(reply.body, "code"), "bad_request");
    }
    EXPECT_EQ(at(api.ask("GET", "/api/v1/resources/queues?stats=old").body, "error"),
              "stats must be live or cached, got \"old\"");
}

TEST(Resources, DepthAsksForTheQueueOrForOneGroup) {
    Api api;
    api.push("a/b");
    const auto asked = [&](const std::string& query) {
        return at(api.ask("GET", "/api/v1/resources/queues/a%2Fb/depth" + query).body, "group");
    };
    EXPECT_EQ(asked(""), "null");
    EXPECT_EQ(asked("?group=g+1"), "g 1");
    EXPECT_EQ(asked("?group="), "__QUEUE_MODE__");
    EXPECT_EQ(asked("?group=__QUEUE_MODE__"), "__QUEUE_MODE__");
    for (const std::string& bad :
         {std::string("group=."), std::string("group=a%00b"), std::string("group=a&group=b"),
          "group=" + std::string(256, 'g')}) {
        const auto reply = api.ask("GET", "/api/v1/resources/queues/q/depth?" + bad);
        EXPECT_TRUE(reply.status == 400 || reply.status == 413) << bad << ": " << reply.body;
    }
    const auto unfit = api.ask("GET", "/api/v1/resources/queues/" + std::string(250, 'q') +
                                          "/depth?group=" + std::string(250, 'g'));
    EXPECT_EQ(unfit.status, 413);
    EXPECT_EQ(at(unfit.body, "code"), "name_too_long");
}

TEST(Resources, ViewsOfAnUnknownQueueAre404) {
    Api api;
    for (const std::string view : {"/depth", "/depth?group=g", "/sizes", ""}) {
        const auto missing = api.ask("GET", "/api/v1/resources/queues/q" + view);
        EXPECT_EQ(missing.status, 404);
        EXPECT_EQ(missing.body, R"({"error":"Queue not found","code":"not_found"})");
    }
}

// A bound on every answer, and no silent default for what was given.
TEST(Resources, PagesHaveALimitAndAPlace) {
    Api api;
    for (const char* partition : {"cust/7", "cust/8", "cust/9"}) {
        api.push("q", partition);
    }
    for (const std::string view : {"/depth", "/sizes", ""}) {
        const auto page = [&](const std::string& query) {
            const auto reply = api.ask("GET", "/api/v1/resources/queues/q" + view + query);
            if (reply.status != 200) {
                return std::to_string(reply.status) + " " + at(reply.body, "error");
            }
            std::string listed;
            for (const std::string last : {"7", "8", "9"}) {
                listed += reply.body.find("cust/" + last) == std::string::npos ? "" : last;
            }
            return listed;
        };
        EXPECT_EQ(page(""), "789");
        EXPECT_EQ(page("?limit=1&after=cust%2F7"), "8");
        EXPECT_EQ(page("?limit=10000&after="), "789");
        for (const char* limit : {"0", "-1", "10001", "1000000000", "x", ""}) {
            EXPECT_EQ(page(std::string("?limit=") + limit),
                      std::string("400 limit must be a whole number from 1 to 10000, got \"") +
                          limit + "\"");
        }
        EXPECT_EQ(page("?after=%00").substr(0, 4), "400 ");
        EXPECT_EQ(page("?after=a&after=b").substr(0, 4), "400 ");
    }
}

TEST(Resources, FailuresNameTheRequest) {
    Api api;
    const FailingFunctions failing(api, "^list_|^resources_overview");
    EXPECT_EQ(at(api.ask("GET", "/api/v1/resources/overview").body, "error"),
              "overview failed: boom");
    EXPECT_EQ(at(api.ask("GET", "/api/v1/resources/tasks").body, "error"), "list failed: boom");
}

// Questions that differ in what they name never share an answer, whatever bytes the names hold.
TEST(Resources, OnlyTheSameQuestionIsShared) {
    Api api;
    const std::vector<std::string> targets{
        "a/depth",
        "a/depth?group=g",
        "a/depth?group=",
        "a/depth?group=after",
        "a/depth?after=p",
        "a/depth?limit=1",
        "b/depth",
        "a/sizes",
        "a",
        "a%201:b/depth",
        "a/depth?after=%202:of",
        "a/depth?group=%202:of",
    };
    api.push("a", "p");
    api.push("a", "q");
    api.push("b");
    api.push("a 1:b");
    std::vector<HttpClient> clients;
    // The lock keeps all requests in flight together.
    api.sql().script("begin; lock queen.log_partitions");
    clients.reserve(targets.size());
    for (const auto& target : targets) {
        clients.push_back(api.send("GET", "/api/v1/resources/queues/" + target));
    }
    api.ask("GET", "/status");
    api.sql().script("commit");
    const auto summary = [](const HttpResponse& reply) {
        std::string text;
        for (const char* path : {"", "queue", "group", "partitions"}) {
            text += at(reply.body, path) + " ";
        }
        return text;
    };
    for (std::size_t i = 0; i < targets.size(); ++i) {
        const auto together = clients[i].read();
        EXPECT_EQ(summary(together),
                  summary(api.ask("GET", "/api/v1/resources/queues/" + targets[i])));
    }
}

TEST(Mesh, IsTheReportOfTheMeshes) {
    Api api;
    const auto reply = api.ask("GET", "/internal/api/inter-instance/stats");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(at(reply.body, "peers"), "[0]");
    EXPECT_EQ(api.ask("POST", "/internal/api/notify", "{}").status, 404);
}

} // namespace
} // namespace queen::test
