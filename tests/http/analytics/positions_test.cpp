#include "http/analytics/tenant_fixture.hpp"

namespace queen::test {
namespace {

const std::string kPush = R"("operations":[{"type":"push","queue":"q"}],)";
const std::string kConsume = "consumerGroup=g&batch=9&autoAck=true";

class Positions : public TenantFixture {
protected:
    /// An entry for group "g" in queue "q", unless `members` overrides them.
    static std::string entry(const std::string& members) {
        return R"({"queue":"q","consumerGroup":"g",)" + members + "}";
    }
    HttpResponse commit(const std::string& entries, const std::string& rest = "") {
        return post("transaction", "{" + rest + R"("positions":[)" + entries + "]}");
    }
    void set(const std::string& members, const std::string& rest = "") {
        const auto response = commit(entry(members), rest);
        EXPECT_EQ(pick(response, "$.success"), "true") << response.body;
    }
    std::string stored(const std::string& entries = R"([{"queue":"q"}])") {
        return pick(
            post("consumer-groups/positions", R"({"consumerGroup":"g","entries":)" + entries + "}"),
            "$.entries[*]", "offset metadata");
    }
    std::string last_change() {
        return sql.one("select repair_at from queen.hotlist_repairs where tenant_id = $1",
                       {tenant});
    }
};

TEST_F(Positions, AreSetReplacedAndForgotten) {
    EXPECT_EQ(
        pick(commit(entry(R"("offset":1,"metadata":"it's")"), kPush), "$.results[*]", "index type"),
        "0 push 1 position");
    EXPECT_EQ(stored(), "1 it's");
    set(R"("offset":1)");
    EXPECT_EQ(stored(), "1 null");
    set(R"("offset":1,"metadata":"a")");
    set(R"("partition":"p","offset":0,"metadata":"b")");
    EXPECT_EQ(stored("null"), "1 a 0 b");
    set(R"("offset":null)");
    set(R"("partition":"missing","offset":null)");
    EXPECT_EQ(stored(), "null null");
    EXPECT_EQ(pop("q", kConsume).size(), 1u);
    EXPECT_EQ(stored(), "1 null");
}

TEST_F(Positions, MovingBackNotifiesTheCandidateSources) {
    push("q", "Default", 3);
    push("q", "p", 1);
    const auto all = kConsume + "&partitions=2";
    ASSERT_EQ(pop("q", all).size(), 4u);
    ASSERT_TRUE(pop("q", all).empty());
    set(R"("offset":1)");
    const auto first = last_change();
    set(R"("offset":2)");
    EXPECT_EQ(last_change(), first);
    EXPECT_EQ(pop("q", all).at(0).offset, 2);
    ASSERT_TRUE(pop("q", all).empty());
    commit(entry(R"("offset":0)") + "," + entry(R"("partition":"p","offset":null)"));
    EXPECT_NE(last_change(), first);
    EXPECT_EQ(pop("q", all).size(), 4u);
}

TEST_F(Positions, FollowTheAcksAndEndTheLease) {
    push("q", "Default", 3);
    const auto ack = about(pop("q", "consumerGroup=g&batch=2").at(0),
                           R"("type":"ack","consumerGroup":"g","status":"dlq")");
    set(R"("offset":2)", R"("operations":[)" + ack + "],");
    EXPECT_EQ(pop("q", "consumerGroup=g").at(0).offset, 2);
    set(R"("offset":2)");
    EXPECT_EQ(pop("q", "consumerGroup=g").at(0).offset, 2);
}

TEST_F(Positions, TheSubscriptionModeAppliesToOtherPartitions) {
    push("q", "Default", 2);
    push("q", "p", 3);
    set(R"("offset":1,"subscriptionMode":"new")");
    EXPECT_EQ(pop("q", kConsume + "&partitions=2").size(), 1u);
}

TEST_F(Positions, ARejectedTransactionWritesNothing) {
    push("q", "Default", 1);
    const auto good = entry(R"("offset":1,"metadata":"m")");
    const auto rejects = [&](const std::string& members, int status, const std::string& field) {
        expect_error(commit(good + "," + entry(members), kPush), status, "positions[1]: " + field);
    };
    for (const std::string offset : {"-1", "1.5", "\"1\"", "3", "9223372036854775807"}) {
        rejects("\"offset\":" + offset, 400, "offset");
    }
    rejects(R"("metadata":"m")", 400, "offset");
    rejects(R"("offset":0,"metadata":"\u0000")", 400, "metadata");
    rejects(R"("offset":0,"metadata":)" + json::quoted(std::string(4097, 'm')), 400, "metadata");
    rejects(R"("offset":0,"consumerGroup":null)", 400, "consumerGroup");
    rejects(R"("offset":0,"subscriptionMode":"old")", 400, "subscriptionMode");
    rejects(R"("offset":0,"queue":"missing")", 404, "queue");
    const std::string conflict = R"("kv":[{"op":"put","ns":"n","key":"k","value":1,)"
                                 R"("forever":true,"expect":7,"required":true}],)";
    EXPECT_EQ(pick(commit(good, conflict), "$.reason"), "kv_precondition");
    EXPECT_EQ(stored(), "null null");
    EXPECT_EQ(pop("q", kConsume).size(), 1u);

    tenant = sql.one("select gen_random_uuid()");
    expect_error(commit(good), 404, "queue_not_found");
}

} // namespace
} // namespace queen::test
