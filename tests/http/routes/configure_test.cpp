#include "http/routes/api.hpp"
#include "model/queue_options.hpp"

namespace queen::test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

class ConfigureRoute : public testing::Test {
protected:
    /// The value at `path` in the response to a request that succeeds.
    std::string stored(const std::string& body, const std::string& path) {
        const auto reply = api.ask("POST", "/api/v1/configure", body);
        EXPECT_EQ(reply.status, 200) << body << ": " << reply.body;
        return at(reply.body, path);
    }
    HttpResponse refused(const std::string& body, int status = 400) {
        auto reply = api.ask("POST", "/api/v1/configure", body);
        EXPECT_EQ(reply.status, status) << body << ": " << reply.body;
        return reply;
    }
    std::string error(const std::string& body) { return at(refused(body).body, "error"); }

    Api api;
};

TEST_F(ConfigureRoute, WhatTheSdkSendsIsAReplace) {
    EXPECT_EQ(stored(R"({"queue":"q","ttl":77})", "options.ttl"), "77");
    EXPECT_NE(
        stored(R"({"queue":"q","namespace":null,"task":null,"options":{"leaseTime":300,)"
               R"("retryLimit":3,"priority":0,"delayedProcessing":0,"windowBuffer":0,"maxSize":0,)"
               R"("retentionSeconds":0,"completedRetentionSeconds":0,"encryptionEnabled":false}})",
               "options.ttl"),
        "77");
}

TEST_F(ConfigureRoute, AnEmptyNameSucceedsWithAWarningAndStoresNothing) {
    const auto reply = api.ask("POST", "/api/v1/configure", R"({"queue":"","namespace":"n"})");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(at(reply.body, "configured"), "true");
    EXPECT_THAT(at(reply.body, "warning"), StartsWith("the queue name is empty"));
    EXPECT_TRUE(api.stored_nothing());
}

TEST_F(ConfigureRoute, OptionsMayStandAtTheTopWhenThereIsNoOptions) {
    EXPECT_EQ(stored(R"({"queue":"q","leaseTime":9,"namespace":"n"})", "options.leaseTime"), "9");
    EXPECT_EQ(stored(R"({"queue":"q","leaseTime":8,"options":null})", "options.leaseTime"), "8");
    EXPECT_EQ(at(refused(R"({"queue":"q","leaseTime":9,"options":{}})").body, "invalid"),
              "leaseTime");
}

TEST_F(ConfigureRoute, TheSettingsTurnTheDefaultModeRound) {
    const Api merging({.config = "compat: {configure_default: merge}"});
    const auto limit = [&](const char* body) {
        return at(merging.ask("POST", "/api/v1/configure", body).body, "options.retryLimit");
    };
    EXPECT_EQ(limit(R"({"queue":"q","retryLimit":9})"), "9");
    EXPECT_EQ(limit(R"({"queue":"q"})"), "9");
    EXPECT_EQ(limit(R"({"queue":"q","retryLimit":null})"), "3");
    EXPECT_EQ(limit(R"({"queue":"q","retryLimit":9})"), "9");
    EXPECT_EQ(limit(R"({"queue":"q","mode":"replace"})"), "3");
}

TEST_F(ConfigureRoute, LabelsStandAtTheTopOrAmongTheOptions) {
    const std::string nested =
        R"({"queue":"q","namespace":null,"options":{"namespace":"n","task":"t"}})";
    EXPECT_EQ(stored(nested, "namespace"), "n");
    EXPECT_EQ(stored(nested, "task"), "t");
    EXPECT_EQ(stored(R"({"queue":"q","namespace":"top","options":{"namespace":"n"}})", "namespace"),
              "top");
    EXPECT_EQ(at(refused(R"({"queue":"q","task":7})").body, "error"),
              "task must be a string, got \"7\"");
}

// A misspelt option is reported, with the names there are.
TEST_F(ConfigureRoute, UnknownNamesAreRefusedAndTheKnownListed) {
    for (const char* body :
         {R"({"queue":"q","options":{"leasetime":5}})",
          R"({"queue":"q","options":{"mode":"merge"}})", R"({"queue":"q","retry_limit":5})",
          R"({"queue":"q","options":{},"retry_limit":5})",
          R"({"queue":"q","options":{"maxQueueSize":5}})"}) {
        const auto reply = refused(body);
        EXPECT_THAT(at(reply.body, "error"), StartsWith("unknown ")) << body;
        for (const QueueOption& option : queue_options()) {
            EXPECT_THAT(at(reply.body, "error"), HasSubstr(std::string(option.name)));
        }
        EXPECT_NE(at(reply.body, "invalid"), "<missing>");
    }
}

TEST_F(ConfigureRoute, EveryOptionIsTypedAndBounded) {
    for (const QueueOption& option : queue_options()) {
        const std::string name(option.name);
        const auto body = [&](const std::string& value) {
            return R"({"queue":"q","options":{")" + name + "\":" + value + "}}";
        };
        EXPECT_EQ(at(refused(body("[1]")).body, "invalid"), name);
        if (option.type != QueueOption::Type::weights) {
            EXPECT_EQ(at(refused(body("{}")).body, "invalid"), name);
        }
        EXPECT_EQ(at(refused(body(option.fractional ? "0.5" : "1.5")).body, "invalid"), name);
        switch (option.type) {
        case QueueOption::Type::integer:
            EXPECT_THAT(error(body("\"5\"")),
                        StartsWith(name + (option.fractional ? " must be a number from"
                                                             : " must be an integer from")));
            EXPECT_EQ(at(refused(body("true")).body, "invalid"), name);
            EXPECT_EQ(at(refused(body("99999999999999999999")).body, "invalid"), name);
            if (!option.clamps) {
                EXPECT_EQ(at(refused(body(std::to_string(option.max + 1))).body, "invalid"), name);
                EXPECT_EQ(at(refused(body(std::to_string(option.min - 1))).body, "invalid"), name);
            }
            break;
        case QueueOption::Type::boolean:
            EXPECT_EQ(error(body("\"true\"")), name + " must be a boolean, got \"true\"");
            EXPECT_EQ(at(refused(body("1")).body, "invalid"), name);
            break;
        case QueueOption::Type::weights:
            EXPECT_EQ(at(refused(body(R"({"a":1.5})")).body, "invalid"), name);
            EXPECT_EQ(at(refused(body(R"({"":1})")).body, "invalid"), name);
            break;
        case QueueOption::Type::text:
            EXPECT_EQ(at(refused(body("7")).body, "invalid"), name);
            EXPECT_THAT(error(body("\"a b\"")), StartsWith(name + " "));
            EXPECT_EQ(at(refused(body("\"" +
                                      std::string(option.choices.empty()
                                                      ? static_cast<std::size_t>(option.max) + 1
                                                      : 1,
                                                  'x') +
                                      "\""))
                             .body,
                         "invalid"),
                      name);
            break;
        }
    }
    for (const QueueOption& option : queue_options()) {
        if (option.type == QueueOption::Type::integer) {
            const std::string bound = std::to_string(option.max);
            const std::string name(option.name);
            EXPECT_EQ(stored(R"({"queue":"q","options":{"ackMode":"individual",")" + name +
                                 "\":" + bound + "}}",
                             "options." + name),
                      bound);
        }
    }
    EXPECT_EQ(stored(R"({"queue":"q","retentionSinkHold":"a.B_9-"})", "options.retentionSinkHold"),
              "a.B_9-");
}

TEST_F(ConfigureRoute, EncryptionWithoutAKeyIsRefused) {
    EXPECT_THAT(error(R"({"queue":"q","encryptionEnabled":true})"), HasSubstr("encryption key"));
}

TEST_F(ConfigureRoute, WhatIsNotAConfigurationIsRefused) {
    EXPECT_THAT(error(""), StartsWith("bad body: "));
    EXPECT_EQ(error("[]"), "bad body: the body is not an object");
    EXPECT_EQ(at(refused("").body, "code"), "bad_body");
    EXPECT_EQ(at(refused("[]").body, "code"), "bad_body");
    EXPECT_EQ(at(refused("{}").body, "code"), "bad_request");
    EXPECT_EQ(error("{}"), "queue is required");
    EXPECT_EQ(error(R"({"queue":null})"), "queue is required");
    EXPECT_EQ(error(R"({"queue":7})"), "queue must be a string");
    EXPECT_EQ(error(R"({"queue":"q","options":[]})"), "options must be an object, got an array");
    EXPECT_EQ(error(R"({"queue":"q","options":"x"})"), "options must be an object, got x");
    EXPECT_EQ(error(R"({"queue":"q","mode":"patch"})"),
              R"(mode must be "merge", "replace", "create" or "declare", got patch)");
    EXPECT_EQ(error(R"({"queue":"q","mode":1})"),
              R"(mode must be "merge", "replace", "create" or "declare", got 1)");
    const auto large = refused(R"({"queue":")" + std::string(1 << 20, 'x') + "\"}", 413);
    EXPECT_EQ(at(large.body, "code"), "too_large");
}

TEST_F(ConfigureRoute, AFailureIs500WithTheContractsPrefix) {
    const FailingFunctions failing(api, "^configure_queue");
    const auto reply = api.ask("POST", "/api/v1/configure", R"({"queue":"q"})");
    EXPECT_EQ(reply.status, 500);
    EXPECT_EQ(at(reply.body, "error"), "configure failed: boom");
}

} // namespace
} // namespace queen::test
