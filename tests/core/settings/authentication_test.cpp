#include "load_support.hpp"

#include <gmock/gmock.h>

namespace queen::settings::testing {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

const std::string kStrongSecret(32, 's');
const std::string kBothWaysOut = ", but auth.enabled is not set; set it to true to require tokens, "
                                 "or to false to serve anyone (environment: JWT_ENABLED)\n";

std::string with_tokens(const std::string& more = "") {
    return "auth: {enabled: true, secret: " + kStrongSecret + more + "}\n";
}

std::string sqs_key_with(const std::string& secret) {
    return "sqs: {keys: [{id: k, secret: '" + secret + "', role: admin}]}\n";
}

TEST(Authentication, AnAddressThatOthersReachNeedsADecision) {
    for (const char* address : {"0.0.0.0:6632", "192.168.1.5:80", "[::]:6632"}) {
        const std::string listen = std::string("listen: '") + address + "'\n";
        EXPECT_THAT(faults(listen),
                    AllOf(HasSubstr("q.yaml:1:9: listen: "),
                          HasSubstr("is reachable from other machines" + kBothWaysOut)));
        EXPECT_THAT(faults(listen + "auth: {enabled: auto}"), HasSubstr(kBothWaysOut));
        EXPECT_THAT(accepted(listen + with_tokens()).warnings, IsEmpty());
        EXPECT_THAT(accepted(listen + "auth: {enabled: false}").warnings, IsEmpty());
        EXPECT_FALSE(accepted(listen, with({{"JWT_ENABLED", "false"}})).settings.auth.enabled);
    }
    for (const char* address : {"127.0.0.1:6632", "127.9.9.9:80", "'[::1]:6632'", "localhost:0"}) {
        EXPECT_THAT(accepted(std::string("listen: ") + address).warnings, IsEmpty()) << address;
    }
}

TEST(Authentication, ClientCertificatesCountAsADecision) {
    const std::string tls =
        "listen: 0.0.0.0:6632\ntls: {certificate: '-----BEGIN A', key: '-----BEGIN B'";
    EXPECT_THAT(faults(tls + "}"), HasSubstr(kBothWaysOut));
    EXPECT_FALSE(accepted(tls + ", client_ca: '-----BEGIN C'}").settings.auth.enabled);
}

TEST(Authentication, AKeyNeedsADecision) {
    for (const char* name :
         {"JWT_SECRET", "JWT_PUBLIC_KEY", "JWT_JWKS_URL", "JWT_ISSUER", "JWT_AUDIENCE"}) {
        Environment env = with({{name, "https://id.example/keys"}});
        EXPECT_THAT(faults("", env), HasSubstr("is set" + kBothWaysOut)) << name;
        env["JWT_ENABLED"] = "false";
        EXPECT_FALSE(accepted("", env).settings.auth.enabled) << name;
    }
    EXPECT_THAT(faults(sqs_key_with(kStrongSecret)), HasSubstr("sqs.keys: is set" + kBothWaysOut));
    EXPECT_EQ(accepted(with_tokens() + sqs_key_with(kStrongSecret)).settings.sqs.keys.size(), 1u);
}

TEST(Authentication, ASecretThatCanBeGuessedIsAnErrorAndIsNotShown) {
    const std::string name(40, 'N');
    const std::pair<std::string, std::string> cases[] = {
        {std::string(31, 'x'), "is shorter than 32 bytes"},
        {"${" + name + "}", "was not expanded"},
        {"$(" + name + ")", "was not expanded"},
        {"{{ " + name + " }}", "was not expanded"},
        {"<" + name + ">", "was not expanded"},
        {"$" + name, "was not expanded"},
        {"File:/" + name, "is the name of a file"},
        {"/proc/self/../self/../self/../self/status", "is the name of a file"}};
    for (const auto& [secret, message] : cases) {
        const auto rejected = AllOf(HasSubstr(message), Not(HasSubstr(secret)));
        EXPECT_THAT(faults("auth: {enabled: true, secret: '" + secret + "'}"), rejected);
        EXPECT_THAT(faults(with_tokens() + sqs_key_with(secret)), rejected);
        EXPECT_EQ(faults("auth: {enabled: false, secret: '" + secret + "'}"), "(accepted)\n");
    }
}

TEST(Authentication, AnOpenRouteOrAGuessedVariableGetsAWarning) {
    EXPECT_THAT(accepted(with_tokens(", skip_paths: [/health, /api/v1/dlq]")).warnings,
                ::testing::ElementsAre(HasSubstr("anyone can use /api/v1/dlq without a token")));
    for (const char* name : {"QUEEN_AUTH_ENABLED", "QUEEN_JWT_SECRET", "QUEEN_ENCRYPTION_KEYS"}) {
        EXPECT_THAT(accepted("", with({{name, "true"}})).warnings,
                    ::testing::ElementsAre(AllOf(HasSubstr(name), HasSubstr("has no effect"))));
    }
}

TEST(Authentication, AJwksNeedsAnAudience) {
    const std::string jwks = "auth: {enabled: true, algorithm: auto, jwks_url: 'https://a.example'";
    EXPECT_THAT(faults(jwks + "}"), HasSubstr("auth.jwks_url: needs auth.audience"));
    EXPECT_EQ(accepted(jwks + ", audience: queen}").settings.auth.audience, "queen");
}

TEST(Authentication, TheEnvironmentCannotSwitchOffWhatTheFileSwitchesOn) {
    EXPECT_THAT(faults(with_tokens(), with({{"JWT_ENABLED", "false"}})),
                HasSubstr("auth.enabled: is true, but environment JWT_ENABLED sets it to false"));
    const auto env = with({{"JWT_ENABLED", "true"}, {"JWT_SECRET", kStrongSecret}});
    EXPECT_TRUE(accepted("auth: {enabled: false}", env).settings.auth.enabled);
}

TEST(Authentication, AClaimThatIsNamedIsRequiredByDefault) {
    const auto standard = accepted(with_tokens()).settings.auth;
    EXPECT_EQ(standard.tenant_claim, "queen_tenant");
    EXPECT_EQ(standard.queues_claim, "queen_queues");
    EXPECT_FALSE(standard.require_tenant_claim || standard.require_queues_claim);

    const auto queues = accepted(with_tokens(", queues_claim: groups")).settings.auth;
    EXPECT_TRUE(queues.require_queues_claim);
    EXPECT_FALSE(queues.require_tenant_claim);
    EXPECT_TRUE(accepted(with_tokens(", tenant_claim: org")).settings.auth.require_tenant_claim);
    EXPECT_FALSE(accepted(with_tokens(", tenant_claim: org, require_tenant_claim: false"))
                     .settings.auth.require_tenant_claim);
}

TEST(Authentication, TheMetricsCannotBeExemptFromTokens) {
    for (const char* path : {"/metrics", "/metrics/prometheus"}) {
        const std::string paths = std::string(", skip_paths: [/health, ") + path + "]";
        EXPECT_THAT(faults(with_tokens(paths)),
                    AllOf(HasSubstr("auth.skip_paths: lists the metrics"),
                          HasSubstr("a token with the role metrics")));
        EXPECT_EQ(faults("auth: {enabled: false" + paths + "}"), "(accepted)\n");
    }
}

} // namespace
} // namespace queen::settings::testing
