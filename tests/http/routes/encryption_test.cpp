#include "http/routes/api.hpp"

namespace queen::test {
namespace {

constexpr const char* kEncrypted = R"({"queue":"q","options":{"encryptionEnabled":true}})";

/// Pops from the queue of `owner` through the broker of `reader`.
HttpResponse pop(const Api& reader, const Api& owner, const std::string& group) {
    return reader.ask("GET", "/api/v1/pop/queue/q?consumerGroup=" + group, "",
                      {{"X-Queen-Tenant", owner.tenant()}});
}

TEST(EncryptionRoutes, APopDecryptsOnlyEncryptedMessagesAndOnlyWithTheirKey) {
    const Api api(with_key('7'));
    api.ask("POST", "/api/v1/configure", kEncrypted);
    api.push("q", "p", R"({"card":42})");
    EXPECT_EQ(at(pop(Api(), api, "no-key").body, "code"), "undecryptable");
    EXPECT_EQ(at(pop(Api(with_key('8')), api, "other-key").body, "code"), "undecryptable");
    const auto envelope =
        Api().ask("GET", "/api/v1/messages?queue=q", "", {{"X-Queen-Tenant", api.tenant()}}).body;

    api.ask("POST", "/api/v1/configure", R"({"queue":"q"})");
    api.push("q", "p", api.sql().one("select $1::json #> '{messages,0,data}'", {envelope}), "copy");
    const auto popped = pop(api, api, "key");
    EXPECT_EQ(at(popped.body, "messages.0.data.card"), "42");
    EXPECT_EQ(at(popped.body, "messages.1.data.card"), "<missing>") << "no oracle for envelopes";
    EXPECT_NE(at(popped.body, "messages.1.data.authTag"), "<missing>");
}

TEST(EncryptionRoutes, ConfigureTakesEncryptionWithAKeyAlone) {
    Api with(with_key('7'));
    EXPECT_EQ(with.ask("POST", "/api/v1/configure", kEncrypted).status, 200);
    Api without;
    const auto refused = without.ask("POST", "/api/v1/configure", kEncrypted);
    EXPECT_EQ(refused.status, 400);
    EXPECT_EQ(at(refused.body, "invalid"), "encryptionEnabled");
    EXPECT_TRUE(without.stored_nothing());
    EXPECT_EQ(without
                  .ask("POST", "/api/v1/configure",
                       R"({"queue":"q","options":{"encryptionEnabled":false}})")
                  .status,
              200);
}

TEST(EncryptionRoutes, OnlyARequestThatNamesMergeSwitchesEncryptionOff) {
    for (const char* mode : {"replace", "merge"}) {
        auto options = with_key('7');
        options.config += std::string("\ncompat: {configure_default: ") + mode + "}";
        const Api api(options);
        const auto encrypted = [&](const char* body) {
            return at(api.ask("POST", "/api/v1/configure", body).body, "options.encryptionEnabled");
        };
        EXPECT_EQ(encrypted(kEncrypted), "true");
        for (const char* body :
             {R"({"queue":"q","leaseTime":30})", R"({"queue":"q","encryptionEnabled":false})",
              R"({"queue":"q","encryptionEnabled":null})",
              R"({"queue":"q","mode":"replace","encryptionEnabled":false})"}) {
            EXPECT_EQ(encrypted(body), "true") << mode << body;
        }
        EXPECT_EQ(encrypted(R"({"queue":"q","mode":"merge","encryptionEnabled":false})"), "false");
    }
}

TEST(EncryptionRoutes, APushToAnEncryptedQueueIsAnItemErrorWithoutAKey) {
    Api api;
    Api(with_key('7'))
        .ask("POST", "/api/v1/configure", kEncrypted, {{"X-Queen-Tenant", api.tenant()}});
    const auto answer =
        api.ask("POST", "/api/v1/push", R"({"items":[{"queue":"q","payload":"clear"}]})");
    EXPECT_EQ(answer.status, 409);
    EXPECT_EQ(at(answer.body, "0.status"), "error");
    EXPECT_EQ(at(answer.body, "0.error"),
              "the queue is encrypted and this broker has no encryption key");
}

} // namespace
} // namespace queen::test
