#include "http/routes/api.hpp"
#include "settings/settings.hpp"

namespace queen::test {
namespace {

using testing::HasSubstr;

class PopParameters : public testing::Test {
protected:
    /// The messages and partitions that a new group gets from 70 partitions of 210 messages.
    static std::pair<int, int> size(const std::string& query, const ApiOptions& options = {}) {
        static const Api kOwner;
        static int groups = 0;
        for (int i = 0; groups == 0 && i < 70; ++i) {
            const auto item =
                R"({"queue":"q","payload":1,"partition":")" + std::to_string(i) + "\"}";
            std::string items = item;
            for (int k = 1; k < 210; ++k) {
                items += "," + item;
            }
            kOwner.ask("POST", "/api/v1/push", R"({"items":[)" + items + "]}");
        }
        const auto target =
            "/api/v1/pop/queue/q?consumerGroup=g" + std::to_string(++groups) + query;
        const auto body =
            Api(options).send("GET", target, "", {{"X-Queen-Tenant", kOwner.tenant()}}).read().body;
        return {static_cast<int>(raw_payloads(body).size()),
                std::stoi(body.substr(body.rfind("\"partitionsClaimed\":") + 20))};
    }
    /// The length of the lease that a pop with this query gets.
    static std::string lease(const std::string& query) {
        const Api client;
        client.push("q");
        client.ask("GET", "/api/v1/pop/queue/q" + query);
        return client.cursors("extract(epoch from lease_expires_at - lease_acquired_at)::int");
    }
    /// Whether the first pop with this query gets a message from 2026-01-31T09:30:00Z plus `later`.
    static bool delivers(const std::string& query, const std::string& later = "0 s",
                         const ApiOptions& options = {}) {
        const Api client(options);
        client.push("q");
        const std::string moment = "timestamptz '2026-01-31 09:30Z' + interval '" + later + "'";
        client.select("with p as (update queen.log_partitions set newest_at = " + moment +
                      " where queue_id in (select id from queen.queues where tenant_id = $1) "
                      "returning id) update queen.log_segments set created_at = " +
                      moment + " where partition_id in (table p)");
        return client.ask("GET", "/api/v1/pop/queue/q" + query).status == 200;
    }
    std::string refusal(const std::string& query) {
        const auto reply = api.ask("GET", "/api/v1/pop/queue/q?" + query);
        EXPECT_EQ(reply.status, 400) << query;
        EXPECT_TRUE(api.stored_nothing()) << query;
        return at(reply.body, "error");
    }

    Api api;
};

TEST_F(PopParameters, DefaultsAreTheContracts) {
    EXPECT_EQ(size(""), std::pair(200, 1));
    EXPECT_EQ(lease(""), "60");
    EXPECT_TRUE(delivers("?consumerGroup=g"));
}

// A default above the parameter's bound would refuse every pop that names no batch.
TEST_F(PopParameters, EveryDefaultBatchOfTheSettingsIsAccepted) {
    const auto accepted = [](const std::string& batch) {
        return settings::load_text("q.yaml", "pop: {default_batch: " + batch + "}", {{"HOME", "/"}},
                                   {})
            .has_value();
    };
    EXPECT_TRUE(accepted("10000"));
    EXPECT_FALSE(accepted("10001"));
}

TEST_F(PopParameters, DefaultsComeFromTheSettings) {
    const ApiOptions options{.config = "pop: {default_batch: 10000, default_subscription: new}"};
    EXPECT_EQ(size("&subscriptionMode=all&partitions=70", options).first, 10'000);
    EXPECT_FALSE(delivers("?consumerGroup=g", "0 s", options));
}

TEST_F(PopParameters, NumbersOutOfRangeAreClamped) {
    EXPECT_EQ(size("&batch=-5&partitions=0"), std::pair(1, 1));
    EXPECT_EQ(size("&batch=9007199254740991&partitions=1001&timeout=2147483648").first, 10'000);
    EXPECT_EQ(lease("?leaseSeconds=-1"), "60");
    EXPECT_EQ(lease("?leaseSeconds=604801"), "604800");
}

TEST_F(PopParameters, MalformedValuesAreRejectedByName) {
    for (const std::string name : {"batch", "partitions", "leaseSeconds", "timeout"}) {
        for (const char* value : {"", "1.5", "1e3", "0x10", "%201", "1%20", "%2B1", "+1",
                                  "99999999999999999999", "true", "null", "%C2%B2"}) {
            EXPECT_THAT(refusal(name + "=" + value), HasSubstr(name + " must be a whole number"))
                << value;
        }
    }
    for (const char* name : {"wait", "autoAck", "conflation", "autopilot"}) {
        for (const char* value : {"", "1", "0", "yes", "True", "FALSE", "true%20"}) {
            EXPECT_THAT(refusal(std::string(name) + "=" + value),
                        HasSubstr(std::string(name) + " must be true or false"));
        }
        EXPECT_THAT(refusal(name), HasSubstr("must be true or false")); // without '='
    }
}

TEST_F(PopParameters, ABadValueIsEchoedEscapedAndCut) {
    EXPECT_EQ(refusal("batch=%22%0A"), "batch must be a whole number, got \"\"\n\"");
    const std::string cut = refusal("batch=" + std::string(63, 'x') + "%C3%A9");
    EXPECT_THAT(cut, HasSubstr(std::string(63, 'x') + "...\""));
}

TEST_F(PopParameters, ARepeatedKnownParameterIsRefused) {
    for (const char* query :
         {"batch=1&batch=1", "wait=true&wait=true", "consumerGroup=a&consumerGroup=b",
          "subscriptionMode=all&subscriptionMode=new", "subscriptionFrom=&subscriptionFrom=now",
          "batch=1&b%61tch=2"}) {
        EXPECT_THAT(refusal(query), HasSubstr("is given more than once")) << query;
    }
}

TEST_F(PopParameters, WithConflationPartitionsFollowTheBatch) {
    EXPECT_EQ(size("&conflation=true").second, 64);
    EXPECT_EQ(size("&conflation=true&batch=7").second, 7);
    EXPECT_EQ(size("&conflation=true&batch=0").second, 1);
    EXPECT_EQ(size("&conflation=true&batch=7&partitions=3").second, 3);
    EXPECT_EQ(size("&conflation=false&batch=300").second, 1);
}

TEST_F(PopParameters, AutopilotChoosesWhatIsAbsent) {
    const auto chosen = [&](const std::string& target) {
        const Api client;
        client.push("n.q");
        const auto body = client.ask("GET", "/api/v1/pop" + target).body;
        return at(body, "autopilot.batch") + " " + at(body, "autopilot.partitions");
    };
    EXPECT_EQ(chosen("/queue/n.q?autopilot=true"), "100 1");
    EXPECT_EQ(chosen("/queue/n.q?autopilot=true&partitions=2"), "100 2");
    EXPECT_EQ(chosen("/queue/n.q/partition/p?autopilot=true"), "100 1");
    EXPECT_EQ(chosen("/queue/n.q?autopilot=false"), "<missing> <missing>");
    EXPECT_EQ(chosen("?namespace=n&autopilot=true"), "<missing> <missing>");
}

TEST_F(PopParameters, AQueryThatCannotBeDecodedIsRefused) {
    for (const char* query : {"batch=%", "batch=%4", "x=%zz", "%=1", "x=%FF"}) {
        EXPECT_THAT(refusal(query), HasSubstr("query")) << query;
    }
}

// One point in time in every readable spelling; what is not readable never means "everything".
TEST_F(PopParameters, SubscriptionFromIsReadOrRefused) {
    for (const char* from :
         {"2026-01-31T09:30:00Z", "2026-01-31T09:30:00.000Z", "2026-01-31T09:30:00.000000000Z",
          "2026-01-31T15:00:00+05:30", "2026-01-31T15:00:00%2B05:30", "2026-01-31T06:00:00-03:30",
          "2026-01-31T09:30:00", "2026-01-31%2009:30:00Z"}) {
        const std::string query = std::string("?consumerGroup=g&subscriptionFrom=") + from;
        EXPECT_TRUE(delivers(query, "1 us")) << from;
        EXPECT_FALSE(delivers(query, "-1 us")) << from;
    }
    EXPECT_FALSE(delivers("?consumerGroup=g&subscriptionFrom=now"));
    EXPECT_TRUE(delivers("?consumerGroup=g&subscriptionFrom="));
    for (const char* from : {"yesterday", "24:00:00", "1769851800000", "2026-13-01T00:00:00Z",
                             "2026-01-31T09:30:00%20%20Z"}) {
        EXPECT_THAT(refusal(std::string("consumerGroup=g&subscriptionFrom=") + from),
                    HasSubstr("subscriptionFrom"))
            << from;
    }
    EXPECT_THAT(refusal("consumerGroup=g&subscriptionMode=newest"), HasSubstr("subscriptionMode"));
}

TEST_F(PopParameters, QueueModeBeginsAtEverythingButStillChecksWhatItIsGiven) {
    EXPECT_TRUE(delivers("?subscriptionMode=new"));
    EXPECT_TRUE(delivers("?consumerGroup=__QUEUE_MODE__&subscriptionFrom=now"));
    EXPECT_THAT(refusal("subscriptionFrom=yesterday"), HasSubstr("subscriptionFrom"));
}

// 0 and less do not wait; more than the cap is the cap; the default is the settings'.
TEST_F(PopParameters, TimeoutsAreCappedAndNonPositiveOnesAnswerAtOnce) {
    for (const char* query : {"?wait=true&timeout=0", "?wait=true&timeout=-1"}) {
        EXPECT_EQ(api.ask("GET", std::string("/api/v1/pop/queue/q") + query).status, 204);
    }
    // Without the cap, this pop would outlast the client's timeout.
    const Api capped({.config = "limits: {max_wait: 50ms}\npop: {default_timeout: 20ms}"});
    EXPECT_EQ(capped.ask("GET", "/api/v1/pop/queue/q?wait=true&timeout=1000000000").status, 204);
    EXPECT_EQ(capped.ask("GET", "/api/v1/pop/queue/q?wait=true").status, 204);
}

TEST_F(PopParameters, ATimeoutOfZeroIsNoWaitAtAll) {
    // Only a pop that does not wait tells its client that the claim failed.
    const FailingFunctions failing(api, "^(log_claim_|consume$)", "57014");
    const auto reply = api.ask("GET", "/api/v1/pop/queue/q?wait=true&timeout=0");
    EXPECT_EQ(reply.status, 503);
    EXPECT_EQ(at(reply.body, "error"), "pop failed");
}

TEST_F(PopParameters, UnknownOnesAreIgnoredRepeatedOrNot) {
    EXPECT_EQ(size("&batchSize=3&x=1&x=2&namespace=n&&=&batch=5").first, 5);
}

} // namespace
} // namespace queen::test
