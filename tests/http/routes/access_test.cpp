// Authentication and roles. The OpenAPI document gives the role that each route requires.
#include "http/routes/api.hpp"
#include "support/tokens.hpp"

namespace queen::test {
namespace {

constexpr std::string_view kSecret = "0123456789abcdef0123456789abcdef";

ApiOptions guarded(const std::string& more = "") {
    return {.config = "auth: {enabled: true, secret: " + std::string(kSecret) + more + "}"};
}

Headers bearer(const std::string& token) {
    return {{"Authorization", "Bearer " + token}};
}
Headers as(std::string_view role) {
    return bearer(token_of_role(role, kSecret));
}

/// The status with which the access check rejects a request, or 0 if the request passes it.
int rejection(const Api& api, const std::string& method, const std::string& path,
              const Headers& headers) {
    const auto reply = api.send(method, path, "", headers).read(method == "HEAD");
    return reply.header("WWW-Authenticate").empty() ? 0 : reply.status; // /auth/me has its own 401
}

TEST(Access, EachRouteAdmitsTheRolesThatItsDocumentationNames) {
    const std::pair<std::string, std::string> callers[] = {
        {"-", "public"}, // no token
        {"", "public"},
        {"metrics", "public metrics"},
        {"read-only", "public metrics read-only"},
        {"write-only", "public write-only"},
        {"read-write", "public metrics read-only write-only produce-consume read-write"},
        {"admin", "public metrics read-only write-only produce-consume read-write admin"}};
    const Api api(guarded());
    const auto operations = operations_of(api);
    ASSERT_GT(operations.size(), 80u);
    for (const auto& [caller, allowed] : callers) {
        const Headers headers = caller == "-" ? Headers{} : as(caller);
        const int denied = caller == "-" ? 401 : 403;
        for (const auto& [method, path, role] : operations) {
            const int wanted = allowed.find(role) == std::string::npos ? denied : 0;
            EXPECT_EQ(rejection(api, method, path, headers), wanted)
                << caller << " at " << method << " " << path;
            if (method == "GET" && !path.starts_with("/api/v1/pop")) {
                EXPECT_EQ(rejection(api, "HEAD", path, headers), wanted)
                    << caller << " at " << path;
            }
        }
    }
}

TEST(Access, ARefusedRequestDoesNothing) {
    Api api(guarded());
    const std::string push = R"({"items":[{"queue":"q","payload":1}]})";
    for (const Headers& headers : {Headers{}, as(""), as("read-only"), bearer("x.y.z")}) {
        api.ask("POST", "/api/v1/push", push, headers);
        api.ask("DELETE", "/api/v1/resources/queues/q", "", headers);
        api.ask("GET", "/api/v1/pop/queue/q", "", headers);
    }
    EXPECT_TRUE(api.stored_nothing());
    EXPECT_EQ(api.ask("POST", "/api/v1/push", push, as("write-only")).status, 201);
    EXPECT_FALSE(api.stored_nothing());
}

TEST(Access, RefusalsHaveTheContractsTexts) {
    Api api(guarded());
    const auto none = api.ask("GET", "/status");
    EXPECT_EQ(none.status, 401);
    EXPECT_EQ(none.body, R"({"error":"Authentication required","code":"unauthorized"})");
    EXPECT_EQ(header(none, "WWW-Authenticate"), R"(Bearer realm="queen")");
    EXPECT_EQ(api.ask("GET", "/status", "", {{"authorization", "Bearer "}}).body, none.body);

    const auto bad = api.ask("GET", "/status", "", bearer("x"));
    EXPECT_EQ(bad.status, 401);
    EXPECT_EQ(at(bad.body, "error"), "Bad token header");
    EXPECT_EQ(
        header(bad, "WWW-Authenticate"),
        R"(Bearer realm="queen", error="invalid_token", error_description="Bad token header")");

    const auto forged = api.ask("GET", "/status", "", bearer(token_of_role("admin", "guess")));
    EXPECT_EQ(at(forged.body, "error"), "Invalid token signature");

    const auto poor = api.ask("GET", "/status", "", as("write-only"));
    EXPECT_EQ(poor.status, 403);
    EXPECT_EQ(poor.body, R"({"error":"Insufficient permissions","code":"forbidden"})");
}

TEST(Access, TheHeaderIsFoundInAnyCaseAndStandsOnce) {
    Api api(guarded());
    const std::string token = token_of_role("read-only", kSecret);
    EXPECT_EQ(api.ask("GET", "/status", "", {{"aUTHORIZATION", "bEaReR " + token}}).status, 200);
    EXPECT_EQ(api.ask("GET", "/status", "", {{"Authorization", token}}).status, 200) << "bare";
    const auto twice = api.ask("GET", "/status", "",
                               {{"Authorization", token}, {"Authorization", "Bearer " + token}});
    EXPECT_EQ(twice.status, 401);
    EXPECT_EQ(at(twice.body, "error"), "Bad token header");
}

TEST(Access, WhatDoesNotExistIsToldToThoseAloneWhoHaveAToken) {
    Api api(guarded());
    for (const std::string_view path : {"/api/v1/nothing", "/x", "/health/x", "/%2F", "//health"}) {
        EXPECT_EQ(api.ask("GET", path).status, 401) << path;
        EXPECT_EQ(api.ask("GET", path, "", as("")).status, 404) << path;
    }
    EXPECT_EQ(api.ask("PUT", "/api/v1/push").status, 401);
    EXPECT_EQ(api.ask("PUT", "/api/v1/push", "", as("read-only")).status, 405);
}

TEST(Access, OnlySkippedPathsNeedNoToken) {
    Api api(guarded(", skip_paths: [/health, /api/v1/resources/overview]"));
    EXPECT_EQ(api.ask("GET", "/health").status, 200);
    EXPECT_EQ(api.ask("GET", "/metrics").status, 401);
    EXPECT_EQ(api.ask("GET", "/metrics", "", as("write-only")).status, 403);
    EXPECT_EQ(api.ask("GET", "/metrics", "", as("read-only")).status, 200);
    EXPECT_EQ(api.ask("GET", "/api/v1/resources/overview").status, 200);
    EXPECT_EQ(api.ask("GET", "/api/v1/resources/overview/").status, 401) << "exactly as written";
}

TEST(Access, WithoutAuthenticationNobodyIsAsked) {
    Api api;
    EXPECT_EQ(api.ask("GET", "/status", "", bearer("nonsense")).status, 200);
    EXPECT_EQ(api.ask("DELETE", "/api/v1/resources/queues/q").status, 200);
}

TEST(Access, TheSubjectOfTheTokenIsTheProducerWhateverTheBodySays) {
    Api api(guarded());
    const std::string push = R"({"items":[{"queue":"q","payload":1,"producerSub":"mallory"}]})";
    api.ask("POST", "/api/v1/push", push, bearer(token_of_role("read-write", kSecret, "svc")));
    const auto popped = api.ask("GET", "/api/v1/pop/queue/q", "", as("read-write"));
    EXPECT_EQ(at(popped.body, "messages.0.producerSub"), "svc");

    api.ask("POST", "/api/v1/transaction",
            R"({"operations":[{"type":"push","queue":"q","payload":1,"producerSub":"mallory"}]})",
            bearer(token_of_role("read-write", kSecret, "svc")));
    const auto second = api.ask("GET", "/api/v1/pop/queue/q?consumerGroup=g", "", as("read-write"));
    EXPECT_EQ(at(second.body, "messages.1.producerSub"), "svc");
}

TEST(Access, IdentityIsToldWithAndWithoutAuthentication) {
    Api open({.tenants = false});
    const auto me = open.ask("GET", "/auth/me");
    EXPECT_EQ(me.status, 200);
    EXPECT_EQ(at(me.body, "user_id"), "standalone");
    EXPECT_EQ(at(me.body, "role"), "admin");
    EXPECT_EQ(at(me.body, "standalone"), "true");
    EXPECT_EQ(at(me.body, "clusters.0.tenant_id"), "00000000-0000-0000-0000-000000000001");
    const auto login = open.send("GET", "/auth/login").read();
    EXPECT_EQ(login.status, 302);
    EXPECT_EQ(header(login, "Location"), "/");
    EXPECT_EQ(open.ask("POST", "/auth/logout").body, R"({"ok":true})");

    Api api(guarded());
    for (const Headers& headers : {Headers{}, bearer("x"), bearer(token_of_role("admin", "no"))}) {
        const auto nobody = api.ask("GET", "/auth/me", "", headers);
        EXPECT_EQ(nobody.status, 401);
        EXPECT_EQ(nobody.body, R"({"error":"auth_required","code":"auth_required"})");
    }
    const auto reader = api.ask("GET", "/auth/me", "", as("read-only"));
    EXPECT_EQ(reader.status, 200);
    EXPECT_EQ(at(reader.body, "user_id"), "tester");
    EXPECT_EQ(at(reader.body, "role"), "read-only");
    EXPECT_EQ(at(reader.body, "is_operator"), "false");
    const auto page = api.send("GET", "/auth/login").read();
    EXPECT_EQ(page.status, 200);
    EXPECT_EQ(page.header("Content-Type"), "text/html; charset=utf-8");
}

} // namespace
} // namespace queen::test
