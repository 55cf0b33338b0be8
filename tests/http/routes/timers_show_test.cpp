// Timers by key: peeked at, cancelled, listed, counted.
#include "http/routes/timer_routes.hpp"

namespace queen::test {
namespace {

// Decoded once, a slash inside a key is part of it, and + stays +.
TEST_F(TimerRoutes, KeysInPathsAreDecodedOnce) {
    struct Case {
        const char* path;
        const char* key;
    };
    for (const auto& [path, key] :
         {Case{"a/b/c", "a/b/c"}, Case{"a%2Fb", "a/b"}, Case{"a%20b+c", "a b+c"}, Case{"%25", "%"},
          Case{"%2520", "%20"}, Case{"%C3%BC", "\xC3\xBC"}, Case{"a//b/", "a//b/"},
          Case{"a%3Fb", "a?b"}, Case{"_", "_"}}) {
        post(array({OpText{.queue = R"("q/r")", .key = json::quoted(key)}}));
        const std::string target = std::string("/api/v1/timers/q%2Fr/") + path;
        const auto peeked = api.ask("GET", target);
        EXPECT_EQ(at(peeked.body, "found"), "true") << path;
        EXPECT_EQ(at(peeked.body, "timerKey"), key);
        EXPECT_EQ(at(api.ask("DELETE", target).body, "status"), "cancelled") << path;
        EXPECT_EQ(at(api.ask("DELETE", target + "?txn=a+b").body, "txn"), "a b");
    }
    for (const char* method : {"GET", "DELETE"}) {
        for (const auto& [path, reason] : {std::pair{"", "timers_key_required"},
                                           {"%00", "timers_bad_name"},
                                           {"..", "timers_bad_name"},
                                           {"a%0Ab", "timers_bad_name"}}) {
            const auto reply = api.ask(method, std::string("/api/v1/timers/q/") + path);
            EXPECT_EQ(reply.status, 400) << path;
            EXPECT_EQ(at(reply.body, "error"), "timers_bad_request");
            EXPECT_EQ(at(reply.body, "reason"), reason) << path;
        }
        EXPECT_EQ(api.ask(method, "/api/v1/timers/q/%zz").status, 400);
        EXPECT_EQ(api.ask(method, "/api/v1/timers/q/" + std::string(256, 'k')).status, 413);
    }
}

TEST_F(TimerRoutes, ACancelTellsItsOneResult) {
    post(array({OpText{.txn = R"("its")"}}));
    auto reply = api.ask("DELETE", "/api/v1/timers/q/k?txn=mine");
    EXPECT_EQ(reply.body,
              R"({"ok":true,"status":"cancelled","queue":"q","timerKey":"k","txn":"its"})");
    reply = api.ask("DELETE", "/api/v1/timers/q/k?txn=mine");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(reply.body,
              R"({"ok":false,"status":"absent","queue":"q","timerKey":"k","txn":"mine"})");
    EXPECT_EQ(at(api.ask("DELETE", "/api/v1/timers/q/k").body, "txn"), "null");
    for (const char* query : {"?txn=%00", "?txn=a&txn=b"}) {
        reply = api.ask("DELETE", std::string("/api/v1/timers/q/k") + query);
        EXPECT_EQ(reply.status, 400);
        EXPECT_EQ(at(reply.body, "reason"), "timers_bad_txn");
    }
}

TEST_F(TimerRoutes, APeekShowsATimerAsItWaits) {
    post(array({OpText{}}));
    api.select(R"(update queen.log_timers set partition = 'p', deliver_at = to_timestamp(1),
        encrypted = true, attempts = 2, last_error = 'why', claimed_until = now() + '1 h',
        claim_token = gen_random_uuid(), created_at = to_timestamp(2), updated_at = to_timestamp(3)
        where tenant_id = $1)");
    auto reply = api.ask("GET", "/api/v1/timers/q/k");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(reply.body,
              R"({"found":true,"queue":"q","timerKey":"k","partition":"p",)"
              R"("deliverAt":"1970-01-01T00:00:01.000000Z","txn":"t","messageId":")" +
                  stored("message_id") +
                  R"(","payload":"MQ==","payloadZstd":false,"encrypted":true,"producerSub":null,)"
                  R"("attempts":2,"lastError":"why","claimed":true,)"
                  R"("createdAt":"1970-01-01T00:00:02.000000Z",)"
                  R"("updatedAt":"1970-01-01T00:00:03.000000Z","undecryptable":true})");
    reply = api.ask("GET", "/api/v1/timers/q/other");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(reply.body, R"({"found":false,"queue":"q","timerKey":"other"})");
}

TEST_F(TimerRoutes, AListIsAPageBehindAKey) {
    post(array({OpText{.key = R"("a")"}, OpText{.key = R"("b")"}, OpText{.key = R"("c")"}}));
    auto reply = api.ask("GET", "/api/v1/timers/q?limit=2");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(at(reply.body, "rows"), "[2]");
    EXPECT_EQ(at(reply.body, "rows.1.timerKey"), "b");
    EXPECT_EQ(at(reply.body, "rows.1.payload"), "<missing>");
    EXPECT_EQ(at(reply.body, "rows.1.payloadZstd"), "false");
    EXPECT_EQ(at(reply.body, "truncated"), "true");
    EXPECT_EQ(at(reply.body, "nextAfter"), "b");
    for (const auto& [query, page] : {std::pair{"", "[3] null"},
                                      {"?limit=0&mode=", "[1] a"},
                                      {"?limit=2000&mode=list", "[3] null"},
                                      {"?limit=-7&after=b%20+", "[1] null"}}) {
        reply = api.ask("GET", std::string("/api/v1/timers/q") + query);
        EXPECT_EQ(at(reply.body, "rows") + " " + at(reply.body, "nextAfter"), page) << query;
    }
    for (const auto& [query, reason] : {std::pair{"mode=all", "timers_read_mode_unknown"},
                                        {"mode=list&mode=list", "timers_read_mode_unknown"},
                                        {"limit=x", "timers_list_page_parameters"},
                                        {"after=%00", "timers_list_page_parameters"},
                                        {"after=a&after=b", "timers_list_page_parameters"}}) {
        reply = api.ask("GET", std::string("/api/v1/timers/q?") + query);
        EXPECT_EQ(reply.status, 400) << query;
        EXPECT_EQ(at(reply.body, "error"), "timers_bad_request");
        EXPECT_EQ(at(reply.body, "reason"), reason) << query;
    }
}

TEST_F(TimerRoutes, ACountTakesAPrefixLiterally) {
    post(array({OpText{.key = R"("a%_1")"}, OpText{.key = R"("abc")"}}));
    auto reply = api.ask("GET", "/api/v1/timers/q?mode=count&prefix=a%25_");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(reply.body, R"({"count":1})");
    const std::string longest(128, 'x');
    EXPECT_EQ(api.ask("GET", "/api/v1/timers/q?mode=count&prefix=" + longest).status, 200);
    for (const auto& [query, reason] :
         {std::pair<std::string, const char*>{"", "timers_count_prefix_required"},
          {"&prefix=", "timers_count_prefix_required"},
          {"&prefix=a%00", "timers_count_prefix_invalid"},
          {"&prefix=a&prefix=b", "timers_count_prefix_invalid"},
          {"&prefix=x" + longest, "timers_count_prefix_too_long"},
          {"&prefix=a&after=b", "timers_count_page_parameters"},
          {"&prefix=a&limit=1", "timers_count_page_parameters"}}) {
        reply = api.ask("GET", "/api/v1/timers/q?mode=count" + query);
        EXPECT_EQ(reply.status, 400) << query;
        EXPECT_EQ(at(reply.body, "reason"), reason) << query;
    }
}

} // namespace
} // namespace queen::test
