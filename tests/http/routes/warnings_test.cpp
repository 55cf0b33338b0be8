// A request that is only partly honoured gets a warning, or is rejected if that could do harm.
#include "http/parsing/query.hpp"
#include "http/parsing/request_check.hpp"
#include "http/routes/api.hpp"
#include "http/routing/route_table.hpp"

namespace queen::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

using Strings = std::vector<std::string>;

/// Those about ignored parts. The acks of these tests name no message, so they are also rejected.
Strings warnings_of(const HttpResponse& reply) {
    Strings warnings;
    for (const auto& [name, value] : reply.headers) {
        if (name == "x-queen-warning" && !value.starts_with("rejected:")) {
            warnings.push_back(value);
        }
    }
    return warnings;
}

/// Checks a body against a route's schema without running the route.
http::RequestCheck checked(std::string_view method, std::string_view pattern,
                           std::string_view body) {
    http::RequestCheck check(*http::find_request_schema(method, pattern));
    (void)check.check_body(body);
    return check;
}

const std::string kAck =
    R"("transactionId":"t","partitionId":")" + std::string(kPartitionId) + "\"";

TEST(Warnings, APushWithAHarmlessUnknownFieldIsStoredAndSaysSo) {
    Api api;
    const auto reply = api.ask(
        "POST", "/api/v1/push",
        R"({"items":[{"queue":"q","priorty":1,"payload":{"any":[{"x":1}]}},)"
        R"({"queue":"q","priorty":1,"meta":{"a":1},"none":null,"payload":2}],"sync":true})");
    EXPECT_EQ(reply.status, 201);
    EXPECT_EQ(at(reply.body, "1.status"), "queued");
    EXPECT_THAT(warnings_of(reply),
                ElementsAre("unknown field items[].priorty is ignored; did you mean priority?",
                            "unknown field items[].meta is ignored",
                            "unknown field sync is ignored"));
}

TEST(Warnings, APopReportsParametersWithoutEffect) {
    Api api;
    const auto pop = [&](const std::string& query) {
        return warnings_of(api.ask("GET", "/api/v1/pop/queue/q?" + query));
    };
    EXPECT_THAT(pop("where=a%3D1"), ElementsAre("unknown query parameter where is ignored"));
    EXPECT_THAT(pop("bacth=2"), ElementsAre(HasSubstr("did you mean batch?")));
    EXPECT_THAT(pop("subscriptionMode=new"), ElementsAre(HasSubstr("without consumerGroup")));
    EXPECT_THAT(pop("subscriptionFrom=2026-01-01"),
                ElementsAre(HasSubstr("without consumerGroup")));
    EXPECT_THAT(pop("subscriptionMode=all"), IsEmpty());
    EXPECT_THAT(pop("subscriptionMode=new&consumerGroup=g"), IsEmpty());
}

TEST(Warnings, AcksAndLeasesReportWhatTheyIgnore) {
    Api api;
    EXPECT_THAT(warnings_of(api.ask("POST", "/api/v1/ack", "{" + kAck + R"(,"eror":"x"})")),
                ElementsAre("unknown field eror is ignored; did you mean error?"));
    EXPECT_THAT(warnings_of(api.ask("POST", "/api/v1/ack/batch",
                                    R"({"consumerGroup":"g","acknowledgments":[{)" + kAck +
                                        R"(,"error":{"a":1},"consumerGroup":"g"}]})")),
                ElementsAre("unknown field acknowledgments[].consumerGroup is ignored"));
    EXPECT_EQ(api.ask("POST", "/api/v1/lease/x/extend", "seconds=600").status, 400);
}

TEST(Warnings, WhatQueenClientsAlwaysSendCausesNone) {
    Api api;
    const std::string pop = "?batch=1&wait=false&timeout=30000&consumerGroup=g&namespace=n&task=t&"
                            "partitions=2&autopilot=true&autoAck=false&subscriptionMode=new";
    const std::string item =
        R"({"queue":"q","partition":"Default","payload":{},"transactionId":"t"})";
    const std::vector<std::array<std::string, 3>> requests{
        {"GET", "/api/v1/pop" + pop, ""},
        {"GET", "/api/v1/pop/queue/q" + pop, ""},
        {"GET", "/api/v1/pop/queue/q/partition/p" + pop, ""},
        {"POST", "/api/v1/push", R"({"items":[)" + item + "]}"},
        {"POST", "/api/v1/ack",
         "{" + kAck + R"(,"status":"completed","error":null,"consumerGroup":null,"leaseId":"l"})"},
        {"POST", "/api/v1/lease/l/extend", "{}"},
        {"POST", "/api/v1/stats/refresh", "{}"},
        {"POST", "/api/v1/stats/refresh", "null"},
        {"POST", "/api/v1/stats/refresh", "[]"},
        {"POST", "/api/v1/transaction",
         R"({"requiredLeases":[],"operations":[{"type":"push","items":[)" + item +
             R"(]},{"type":"ack",)" + kAck + R"(,"status":"completed","consumerGroup":"g"}]})"},
        {"DELETE", "/api/v1/consumer-groups/g?deleteMetadata=true", ""}};
    for (const auto& [method, target, body] : requests) {
        const auto reply = api.ask(method, target, body);
        EXPECT_THAT(warnings_of(reply), IsEmpty()) << target;
        EXPECT_NE(reply.status, 400) << target << ": " << reply.body;
    }
}

TEST(Warnings, EveryRouteReportsAnUnknownParameterAndField) {
    for (const http::Route& route : http::all_routes()) {
        SCOPED_TRACE(std::string(route.method) + " " + std::string(route.pattern));
        const auto& schema = *http::find_request_schema(route.method, route.pattern);
        http::RequestCheck check(schema);
        check.check_query(http::Query::parse("zzz=1").value());
        (void)check.check_body(std::string_view(R"({"zzz":1})"));
        const bool reads_names_itself =
            route.pattern == "/api/v1/configure" || route.pattern == "/api/v1/dlq/replay" ||
            route.pattern == "/api/v1/dlq/delete" || route.pattern.ends_with("/retrying/run") ||
            (route.method == "POST" && route.pattern == "/api/v1/jobs/:queue");
        EXPECT_EQ(schema.body.closed, !reads_names_itself);
        EXPECT_THAT(check.warnings(), SizeIs(schema.strict ? 0 : 2));
        EXPECT_EQ(check.rejection().has_value(), schema.strict);
    }
}

TEST(Warnings, NoDeletionReplaySeekOrSwitchRunsWithAnIgnoredFilter) {
    Api api;
    std::size_t routes = 0;
    for (const auto& [method, path, role] : operations_of(api)) {
        const bool harmful =
            method == "DELETE"
                ? !path.starts_with("/api/v1/kv/") // it rejects any query
                : method == "POST" &&
                      (path.ends_with("/replay") || path.ends_with("/retry") ||
                       path.ends_with("/seek") || path.ends_with("/subscription") ||
                       path.ends_with("/configure") || path.starts_with("/api/v1/system/"));
        if (harmful) {
            ++routes;
            const auto reply = api.ask(method, path + "?only=p");
            EXPECT_EQ(reply.status, 400) << path;
            EXPECT_EQ(at(reply.body, "error"), "nothing was changed: unknown query parameter only")
                << path;
        }
    }
    EXPECT_GE(routes, 18u);
    EXPECT_TRUE(api.stored_nothing());
}

TEST(Warnings, AnIgnoredFilterInTheBodyIsRejectedToo) {
    Api api;
    const auto error = [&](std::string_view method, const std::string& target,
                           const std::string& body) {
        const auto reply = api.ask(method, target, body);
        EXPECT_EQ(reply.status, 400) << target;
        return at(reply.body, "error");
    };
    EXPECT_EQ(error("POST", "/api/v1/system/maintenance/pop", R"({"enabled":true,"queue":"x"})"),
              "nothing was changed: unknown field queue");
    EXPECT_THAT(error("POST", "/api/v1/system/maintenance", R"({"Enabled":true})"),
                HasSubstr("did you mean enabled?"));
    EXPECT_THAT(error("POST", "/api/v1/system/kv-timers", R"({"kv":false,"TimersFire":true})"),
                HasSubstr("did you mean timersFire?"));
    EXPECT_EQ(at(api.ask("GET", "/api/v1/system/maintenance/pop").body, "popMaintenanceMode"),
              "false");
    EXPECT_THAT(error("POST", "/api/v1/consumer-groups/g/queues/q/seek",
                      R"({"toEnd":true,"partition":"p"})"),
                HasSubstr("field partition"));
    EXPECT_THAT(error("POST", "/api/v1/messages/" + std::string(kPartitionId) + "/t/retry",
                      R"({"queue":"other"})"),
                HasSubstr("field queue"));
    EXPECT_THAT(error("DELETE", "/api/v1/dlq?queue=q", R"({"consumerGroup":"g"})"),
                HasSubstr("field consumerGroup"));
    EXPECT_THAT(error("DELETE", "/api/v1/dlq?queue=q", "consumerGroup=g"),
                HasSubstr("request body"));
    EXPECT_EQ(error("DELETE", "/api/v1/dlq?queue=q&consumerGroup=", ""), "consumerGroup is empty");
}

TEST(Warnings, AMisspelledConditionIsRejected) {
    EXPECT_EQ(checked("POST", "/api/v1/kv", R"([{"op":"delete","ns":"n","key":"k","expct":5}])")
                  .rejection(),
              "nothing was changed: unknown field [].expct; did you mean expect?");
    EXPECT_TRUE(checked("PUT", "/api/v1/kv/:ns/*key", R"({"value":1,"expected":5})").rejection());
    EXPECT_TRUE(checked("POST", "/api/v1/transaction", R"({"requiredLease":["l"]})").rejection());
    EXPECT_TRUE(checked("POST", "/api/v1/transaction", R"({"kv":[{"require":true}]})").rejection());
    EXPECT_FALSE(checked("PUT", "/api/v1/kv/:ns/*key", R"({"value":1,"expires":5})").rejection());
}

TEST(Warnings, AFieldOfAnotherOperationHasNoEffect) {
    EXPECT_THAT(
        checked(
            "POST", "/api/v1/kv",
            R"({"operations":[{"max":5,"op":"put","value":{"delta":1},"keysOnly":false},{"op":"incr","max":5}]})")
            .warnings(),
        ElementsAre("field operations[].max has no effect on put"));
    EXPECT_THAT(
        checked(
            "POST", "/api/v1/transaction",
            R"({"operations":[{"type":"push","queue":"q","items":[]},{"type":"push","queue":"q","partition":"p","data":1}]})")
            .warnings(),
        ElementsAre("field operations[].queue has no effect beside items"));
}

TEST(Warnings, ConfigureReportsOptionsWithoutEffect) {
    Api api;
    const auto stored = [&](const std::string& options) {
        return warnings_of(
            api.ask("POST", "/api/v1/configure", R"({"queue":"q",)" + options + "}"));
    };
    EXPECT_THAT(
        stored(R"("completedRetentionSeconds":60,"retentionEnabled":false)"),
        ElementsAre("option completedRetentionSeconds has no effect: retentionEnabled is false"));
    EXPECT_THAT(stored(R"("retentionEnabled":true)"), ElementsAre(HasSubstr("are 0")));
    EXPECT_THAT(stored(R"("deadLetterQueue":false,"dlqAfterMaxRetries":true)"),
                ElementsAre(HasSubstr("option deadLetterQueue")));
    EXPECT_THAT(stored(R"("maxSize":10)"), ElementsAre(HasSubstr("only stored")));
    EXPECT_THAT(
        stored(
            R"("retentionSeconds":60,"retentionEnabled":true,"maxSize":0,"priority":0,"deadLetterQueue":false,"dlqAfterMaxRetries":false)"),
        IsEmpty());
}

TEST(Warnings, HostileNamesStayShortAndPrintable) {
    Api api;
    std::string body = R"({"items":[])";
    for (int i = 0; i < 100; ++i) {
        body += ",\"" + std::to_string(i) + R"(\r\nSet-Cookie: \"\u001b)" +
                std::string(1'000, ' ') + "\":1";
    }
    const auto warnings = warnings_of(api.ask("POST", "/api/v1/push", body + "}"));
    EXPECT_THAT(warnings, SizeIs(8));
    EXPECT_THAT(warnings, testing::Each(testing::MatchesRegex(
                              "unknown field [-%A-Za-z0-9]{1,144} is ignored")));
}

TEST(Warnings, TheLogGetsOneLinePerRoute) {
    Api api({.config = "server_id: empty-log"});
    for (const char* target : {"/health/live?a=1", "/health/live?b=1", "/metrics?c=1"}) {
        EXPECT_THAT(warnings_of(api.ask("GET", target)), SizeIs(1));
    }
    ASSERT_TRUE(api.broker().printed("parameter c is", std::chrono::minutes(1)));
    const std::string log = api.broker().output();
    EXPECT_THAT(log, HasSubstr(R"(route="GET /health/live")"));
    EXPECT_THAT(log, HasSubstr("parameter a is"));
    EXPECT_THAT(log, testing::Not(HasSubstr("parameter b is")));
}

} // namespace
} // namespace queen::test
