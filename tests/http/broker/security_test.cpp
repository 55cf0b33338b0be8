// Who is let in, over a real broker; and what stops a start.
#include "http/broker/security_fixture.hpp"
#include "http/routing/audit_log.hpp"
#include "support/tokens.hpp"

namespace queen::test {
namespace {

using testing::HasSubstr;
using testing::Not;

const std::string kSecret = "0123456789abcdef0123456789abcdef";

TEST_F(SecurityTest, K39_ARealBrokerAsksForTokens) {
    const auto broker = start({"JWT_ENABLED=true", "JWT_SECRET=" + kSecret});
    HttpClient http(broker->port());
    const auto ask = [&](std::string_view role, std::string_view method, std::string_view target,
                         std::string_view body = {}) {
        Headers headers;
        if (role != "-") {
            headers.emplace_back("Authorization", "Bearer " + token_of_role(role, kSecret, "svc"));
        }
        return http.request(method, target, body, headers);
    };
    const std::string push = R"({"items":[{"queue":"q","transactionId":"t","payload":1}]})";
    struct Row {
        std::string_view method, target, body;
        int none, reader, producer, user, admin;
    };
    for (const Row& row :
         {Row{"GET", "/health", "", 200, 200, 200, 200, 200},
          Row{"GET", "/metrics/prometheus", "", 401, 200, 403, 200, 200},
          Row{"POST", "/api/v1/push", push, 401, 403, 201, 201, 201},
          Row{"GET", "/api/v1/resources/queues", "", 401, 200, 403, 200, 200},
          Row{"GET", "/api/v1/pop/queue/none", "", 401, 403, 403, 204, 204},
          Row{"GET", "/api/v1/system/candidates", "", 401, 403, 403, 403, 200},
          Row{"POST", "/api/v1/system/reload", "", 401, 403, 403, 403, 200},
          Row{"GET", "/internal/api/inter-instance/stats", "", 401, 403, 403, 403, 200},
          Row{"DELETE", "/api/v1/resources/queues/none", "", 401, 403, 403, 403, 200}}) {
        EXPECT_EQ(ask("-", row.method, row.target, row.body).status, row.none) << row.target;
        EXPECT_EQ(ask("read-only", row.method, row.target, row.body).status, row.reader)
            << row.target;
        EXPECT_EQ(ask("write-only", row.method, row.target, row.body).status, row.producer)
            << row.target;
        EXPECT_EQ(ask("read-write", row.method, row.target, row.body).status, row.user)
            << row.target;
        EXPECT_EQ(ask("admin", row.method, row.target, row.body).status, row.admin) << row.target;
    }
    const auto popped = ask("read-write", "GET", "/api/v1/pop/queue/q");
    EXPECT_THAT(popped.body, HasSubstr(R"("producerSub":"svc")"));
    EXPECT_THAT(broker->output(), Not(HasSubstr(kSecret)));
}

Headers bearer(const std::string& claims) {
    return {
        {"Authorization", "Bearer " + signed_token(R"({"alg":"HS256"})",
                                                   R"({"role":"admin",)" + claims + "}", kSecret)}};
}

TEST_F(SecurityTest, ClaimsBindATokenToATenantAndToQueues) {
    const auto broker =
        start({"JWT_ENABLED=true", "JWT_SECRET=" + kSecret, "JWT_TENANT_CLAIM=org.id",
               "JWT_QUEUES_CLAIM=queues", "JWT_REQUIRE_QUEUES_CLAIM=false"});
    HttpClient http(broker->port());
    const std::string tenant = "3f2504e0-4f89-11d3-9a0c-0305e82c3301";
    const auto status = [&](const std::string& claims, const std::string& header = "") {
        Headers headers = bearer(claims);
        headers.emplace_back("x-queen-tenant", header);
        return http.request("GET", "/api/v1/resources/queues/a.b", "", headers).status;
    };
    const std::string bound = R"("org":{"id":"3F2504E0-4F89-11D3-9A0C-0305E82C3301"})";
    ASSERT_EQ(http.request("POST", "/api/v1/configure", R"({"queue":"a.b"})", bearer(bound)).status,
              200);
    EXPECT_EQ(status(bound), 200);
    EXPECT_EQ(status(bound, tenant), 200);
    EXPECT_EQ(status(bound, "3f2504e0-4f89-11d3-9a0c-0305e82c3302"), 403);
    EXPECT_EQ(status(R"("sub":"unbound")"), 401) << "a claim that is named is required";
    EXPECT_EQ(status(R"("org":{"id":"*"})"), 404);
    EXPECT_EQ(status(R"("org":{"id":"*"})", tenant), 400) << "tenancy.header is off";
    EXPECT_THAT(http.request("GET", "/auth/me", "", bearer(bound)).body, HasSubstr(tenant));

    for (const auto& [queues, expected] : {std::pair{R"(["x","a.*"])", 200},
                                           {R"("a.b")", 200},
                                           {R"(["*"])", 200},
                                           {R"(["a"])", 403},
                                           {R"(["A.*"])", 403},
                                           {R"("")", 403},
                                           {"[]", 403},
                                           {"null", 401},
                                           {R"(["a.b",1])", 401},
                                           {R"({"a.b":true})", 401}}) {
        EXPECT_EQ(status(bound + R"(,"queues":)" + queues), expected) << queues;
    }
    for (const std::string id : {R"("acme")", R"("")", "null", "1"}) {
        EXPECT_EQ(status(R"("org":{"id":)" + id + "}"), 401) << id;
    }
}

TEST_F(SecurityTest, AdministrativeActionsAreLoggedWithTheirCaller) {
    const auto broker = start({"JWT_ENABLED=true", "JWT_SECRET=" + kSecret});
    HttpClient http(broker->port());
    const Headers ann = bearer(R"("sub":"ann")");
    http.request("POST", "/api/v1/push", R"({"items":[{"queue":"q","payload":"sesame"}]})", ann);
    http.request("DELETE", "/api/v1/resources/queues/anonymous");
    http.request("DELETE", "/api/v1/resources/queues/q", "",
                 {{"Authorization", token_of_role("read-only", kSecret, "bob")}});
    http.request("POST", "/api/v1/system/maintenance/pop", R"({"enabled":true})", ann);
    ASSERT_TRUE(broker->printed(
        R"(level=notice source=audit action="POST /api/v1/system/maintenance/pop" caller="ann" )"
        R"(tenant=00000000-0000-0000-0000-000000000001 status=200 )"
        R"(target="/api/v1/system/maintenance/pop" input="{\"enabled\":true}")",
        std::chrono::seconds(60)));
    const std::string log = broker->output();
    EXPECT_THAT(log, HasSubstr(R"(caller="bob" tenant=00000000-0000-0000-0000-000000000001 )"
                               R"(status=403 target="/api/v1/resources/queues/q")"));
    for (const std::string& absent :
         {std::string("sesame"), std::string("anonymous"), ann[0].second}) {
        EXPECT_THAT(log, Not(HasSubstr(absent)));
    }
}

TEST(AuditLog, TextCannotEndTheLineAddAFieldOrControlATerminal) {
    // The last three characters before the invalid byte are U+009B, U+200F and U+2028.
    const std::string caller = "é\" status=200\n\x1b[2J\x7f\xc2\x9b\xe2\x80\x8f\xe2\x80\xa8\xff";
    EXPECT_EQ(http::format_audit_record({"a", caller, "t", "/", "", 403}),
              R"(action="a" caller="é\" status=200\n\u001b[2J\u007f\u009b\u200f\u2028)"
              "\xef\xbf\xbd"
              R"(" tenant=t status=403 target="/")");
    const std::string long_input(5000, 'x');
    EXPECT_THAT(http::format_audit_record({"a", "", "t", "/", long_input, 200}),
                testing::EndsWith("input=\"" + std::string(1024, 'x') + "...\""));
}

TEST(AuditLog, ArgumentsOfJobsAppearOnlyByName) {
    using http::without_argument_values;
    EXPECT_EQ(without_argument_values(R"({"args": {"to": "a@b.c", "id": 7}, "dryRun": false})"),
              R"({"args": ["to","id"], "dryRun": false})");
    EXPECT_EQ(without_argument_values(R"({"\u0061rgs":"a@b.c","args":{"to":{"at":"a@b.c"}}})"),
              R"({"\u0061rgs":[],"args":["to"]})");
    EXPECT_EQ(without_argument_values(R"({"limit":1,"args":{"to":"a@b.c")"), R"({"limit":1,)");
    EXPECT_EQ(without_argument_values(R"({"arg":{"id":7}})"), R"({"arg":["id"]})");
    EXPECT_EQ(without_argument_values(R"({"queue":"args"})"), R"({"queue":"args"})");
}

TEST_F(SecurityTest, CFG10_AProtectionThatCannotTakeEffectStopsTheStart) {
    EXPECT_THAT(refusal({"JWT_ENABLED=true"}), HasSubstr("no verification key is configured"));
    EXPECT_THAT(refusal({"JWT_ENABLED=true", "JWT_ALGORITHM=RS256", "JWT_PUBLIC_KEY=nonsense"}),
                HasSubstr("auth.public_key: invalid"));
    // Nobody listens on the port of discard.
    EXPECT_THAT(refusal({"JWT_ENABLED=true", "JWT_ALGORITHM=auto", "JWT_AUDIENCE=queen",
                         "JWT_JWKS_URL=http://127.0.0.1:9/keys"}),
                HasSubstr("auth.jwks_url: http://127.0.0.1:9/keys cannot be read"));
    const auto output = refusal({"QUEEN_ENCRYPTION_KEY=sesame"});
    EXPECT_THAT(output, HasSubstr("64 hex digits"));
    EXPECT_THAT(output, Not(HasSubstr("sesame")));
    EXPECT_THAT(refusal({"QUEEN_TENANCY_HEADER=1"}), HasSubstr("tenancy.trusted_proxy"));
}

} // namespace
} // namespace queen::test
