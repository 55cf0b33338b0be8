#include "http/routes/api.hpp"

namespace queen::test {
namespace {

const std::string kTarget = "/api/v1/lease/" + std::string(kLeaseId) + "/extend";

/// Pops one message with a lease of a day. @return the lease id
std::string lease(const Api& api) {
    api.push("q");
    return at(api.ask("GET", "/api/v1/pop/queue/q?leaseSeconds=86400").body, "leaseId");
}

TEST(LeaseRoute, AnswersTheEarliestNewEndThreeTimes) {
    Api api;
    const std::string id = lease(api);
    const auto reply = api.ask("POST", "/api/v1/lease/" + id + "/extend", R"({"seconds":604800})");
    const std::string end = json::quoted(api.cursors(
        R"(to_char(lease_expires_at at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'))"));
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(reply.body, R"({"leaseId":")" + id +
                              R"(","success":true,"renewed":1,"newExpiresAt":)" + end +
                              R"(,"expiresAt":)" + end + R"(,"lease_expires_at":)" + end + "}");
    EXPECT_EQ(api.cursors("(lease_expires_at - now() > '6 days')"), "t");
}

TEST(LeaseRoute, WhatIsNoLeaseIdIsUnknown) {
    Api api;
    for (const char* id : {"x", "", "%00", "%E6%97%A5", "0199f0d1"}) {
        const auto reply = api.ask("POST", std::string("/api/v1/lease/") + id + "/extend");
        EXPECT_EQ(reply.status, 200) << id;
        EXPECT_EQ(at(reply.body, "success"), "false");
    }
}

TEST(LeaseRoute, WithoutSecondsItIsAMinute) {
    for (const char* body : {"", "{}", "[]", R"({"seconds":null})"}) {
        Api api;
        const std::string target = "/api/v1/lease/" + lease(api) + "/extend";
        const std::string before = api.sql().one("select now()");
        api.select("update queen.log_consumers set lease_expires_at = now() + '50 s' where "
                   "partition_id in (select p.id from queen.log_partitions p join queen.queues q "
                   "on q.id = p.queue_id where tenant_id = $1)");
        EXPECT_EQ(at(api.ask("POST", target, body).body, "success"), "true") << body;
        EXPECT_EQ(
            api.cursors("lease_expires_at - interval '60 s' between '" + before + "' and now()"),
            "t")
            << body;
    }
}

TEST(LeaseRoute, SecondsThatCannotBeMeantAreRefused) {
    for (const char* body : {R"({"seconds":"90"})", R"({"seconds":1.5})", R"({"seconds":604801})",
                             R"({"seconds":1e30})", R"({"seconds":[]})"}) {
        Api api;
        const auto reply = api.ask("POST", kTarget, body);
        EXPECT_EQ(reply.status, 400) << body;
        EXPECT_EQ(at(reply.body, "error"), "seconds must be a whole number from 1 to 604800");
    }
}

TEST(LeaseRoute, AFailureIs5xx) {
    Api api;
    const FailingFunctions failing(api, "^log_renew_lease");
    const auto reply = api.ask("POST", kTarget);
    EXPECT_EQ(reply.status, 500);
    EXPECT_EQ(at(reply.body, "error"), "renew failed: boom");
}

} // namespace
} // namespace queen::test
