#include "http/routes/api.hpp"

namespace queen::test {
namespace {

const std::string kOther = "3f2504e0-4f89-11d3-9a0c-0305e82c3301";

Headers tenant(const std::string& id) {
    return {{"X-Queen-Tenant", id}};
}

TEST(Tenancy, TheHeaderNamesTheTenantOfTheWholeRequest) {
    Api api;
    const std::string push = R"({"items":[{"queue":"by-header","payload":1}]})";
    api.ask("POST", "/api/v1/push", push, tenant(kOther));
    api.ask("POST", "/api/v1/push", push, tenant("3F2504E0-4F89-11D3-9A0C-0305E82C3301"));
    api.ask("POST", "/api/v1/push", push, tenant(""));
    HttpClient anonymous(api.broker().port());
    anonymous.post("/api/v1/push", push);
    const std::string pop = "/api/v1/pop/queue/by-header";
    EXPECT_EQ(at(anonymous.get(pop).body, "messages"), "[2]");
    const auto popped = api.ask("GET", pop, "", tenant(kOther)).body;
    EXPECT_EQ(at(popped, "messages"), "[2]");
    EXPECT_EQ(api.ask("GET", "/api/v1/resources/queues/by-header").status, 404);
    const std::string extend = "/api/v1/lease/" + at(popped, "leaseId") + "/extend";
    EXPECT_EQ(at(api.ask("POST", extend).body, "success"), "false");
    EXPECT_EQ(at(api.ask("POST", extend, "", tenant(kOther)).body, "success"), "true");
}

TEST(Tenancy, WhatIsNoTenantIsRefusedOnEveryRoute) {
    Api api;
    for (const std::string& text :
         {std::string("x"), kOther + "0", "{" + kOther + "}", std::string(32, 'a')}) {
        for (const std::string_view path : {"/status", "/api/v1/resources/queues", "/health"}) {
            const auto refused = api.ask("GET", path, "", tenant(text));
            EXPECT_EQ(refused.status, 400) << text;
            EXPECT_EQ(at(refused.body, "error"), "invalid x-queen-tenant header (must be a UUID)");
        }
    }
    const auto twice =
        api.ask("GET", "/status", "", {{"x-queen-tenant", kOther}, {"X-Queen-Tenant", kOther}});
    EXPECT_EQ(twice.status, 400) << "whose word counts?";
    EXPECT_TRUE(api.stored_nothing());
}

TEST(Tenancy, SwitchedOffTheHeaderMayNameOnlyTheDefaultTenant) {
    Api api({.tenants = false});
    const std::string standard = "00000000-0000-0000-0000-000000000001";
    const std::string push = R"({"items":[{"queue":"header-off","payload":1}]})";
    const std::string tenants = "select tenant_id from queen.queues where name = 'header-off'";
    for (const std::string& other : {kOther, std::string("x")}) {
        const auto rejected = api.ask("POST", "/api/v1/push", push, tenant(other));
        EXPECT_EQ(rejected.status, 400) << other;
        EXPECT_NE(rejected.body.find("tenancy.header is off"), std::string::npos) << rejected.body;
        EXPECT_EQ(api.ask("GET", "/health", "", tenant(other)).status, 200);
    }
    EXPECT_EQ(api.sql().query(tenants).column(0), "");
    EXPECT_EQ(api.ask("POST", "/api/v1/push", push, tenant(standard)).status, 201);
    EXPECT_EQ(api.sql().one(tenants), standard);
}

TEST(Tenancy, TheTokenIsAskedForBeforeTheTenant) {
    Api api({.config = "auth: {enabled: true, secret: 0123456789abcdef0123456789abcdef}"});
    EXPECT_EQ(api.ask("GET", "/status", "", tenant("x")).status, 401);
    EXPECT_EQ(api.ask("GET", "/health", "", tenant("x")).status, 400);
}

} // namespace
} // namespace queen::test
