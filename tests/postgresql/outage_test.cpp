#include "postgresql/deployment.hpp"
#include "support/outage.hpp"

#include <csignal>

namespace queen::test {
namespace {

class Outage : public DeploymentTest {
protected:
    static void expect_not_ready(Api& api, const std::string& reason) {
        const auto ready = api.http.get("/health/ready");
        EXPECT_EQ(ready.status, 503);
        EXPECT_EQ(ready.body, R"({"status":"not_ready","reason":")" + reason + "\"}");
        EXPECT_EQ(api.http.get("/health").status, 503);
        EXPECT_EQ(api.http.get("/health/live").status, 200);
    }
    /// Starts a broker, calls `outage`, and expects every kind of write to ask for a retry.
    void expect_writes_return_503(const std::function<void()>& outage) {
        const BrokerProcess broker(broker_options(url, "statement_timeout: 2s"));
        Api api(broker.port());
        api.push_ids("q", "p", {"a"});
        const auto popped = api.pop("q", "consumerGroup=g&subscriptionMode=all");
        ASSERT_EQ(popped.messages.size(), 1u);
        outage();
        const auto pushed = api.push_ids("q", "p", {"b"});
        expect_retry_later(pushed);
        EXPECT_THAT(column(pushed, "status"), testing::ElementsAre("error"));
        const auto acked = api.ack_all(popped.messages, "g");
        expect_retry_later(acked);
        EXPECT_THAT(column(acked, "transactionId"), testing::ElementsAre("a"));
        expect_retry_later(api.http.post("/api/v1/lease/" + popped.lease_id + "/extend", "{}"));
        expect_retry_later(api.http.post(
            "/api/v1/transaction",
            R"({"operations":[{"type":"push","items":[{"queue":"q","payload":1}]}]})"));
        sql.script("rollback");
        EXPECT_EQ(stored_messages(), 1);
    }
    static bool recovers(Api& api) {
        return eventually([&] { return api.http.get("/health/ready").status == 200; });
    }
    /// With this setting, a response shows that the broker did not wait for its statement.
    static constexpr const char* kNoTimeout = "statement_timeout: 1h";
};

TEST_F(Outage, WritesReturn503WhenTheDatabaseRejectsConnections) {
    expect_writes_return_503([&] {
        reject_connections(server, database);
        disconnect_brokers();
    });
}

TEST_F(Outage, WritesReturn503WhenTheDatabaseIsReadOnly) {
    expect_writes_return_503([&] { configure_server("default_transaction_read_only", "on"); });
}

TEST_F(Outage, WritesReturn503WhenTheTablesAreLocked) {
    expect_writes_return_503([&] {
        sql.script("begin; lock table queen.log_consumers, queen.log_segments in exclusive mode");
    });
}

TEST_F(Outage, ABlockedPopKeepsItsTimeoutAndItsLateClaimIsReleased) {
    const BrokerProcess broker(broker_options(url, kNoTimeout));
    Api api(broker.port());
    for (const std::string wait : {"false", "true"}) {
        const std::string target = "/api/v1/pop/queue/q/partition/" + wait + "?leaseSeconds=3600";
        api.push_ids("q", wait, {"a"});
        sql.script("begin; lock table queen.log_consumers in exclusive mode");
        expect_retry_later(api.http.get(target + "&timeout=500&wait=" + wait));
        sql.script("commit");
        const auto popped = Api::read_pop(api.http.get(target + "&timeout=20000&wait=true"));
        ASSERT_THAT(popped.ids(), testing::ElementsAre("a"));
        EXPECT_EQ(popped.messages[0].attempt, 1);
    }
}

TEST_F(Outage, AReadOnlyDatabaseIsNotReady) {
    const BrokerProcess broker(broker_options(url));
    Api api(broker.port());
    configure_server("default_transaction_read_only", "on");
    expect_not_ready(api, "read_only");
    configure_server("default_transaction_read_only", "off");
    EXPECT_TRUE(recovers(api));
}

TEST_F(Outage, ALockedTableIsNotReady) {
    const BrokerProcess broker(broker_options(url, kNoTimeout));
    Api api(broker.port());
    sql.script("begin; lock table queen.log_segments in share mode");
    expect_not_ready(api, "timeout");
    sql.script("commit");
    EXPECT_TRUE(recovers(api));
}

TEST_F(Outage, AStalledConnectionIsNotReady) {
    const PgBouncer pooler(server, "");
    const BrokerProcess broker(broker_options(pooler.conninfo(database), kNoTimeout));
    Api api(broker.port());
    pooler.signal(SIGSTOP);
    expect_not_ready(api, "timeout");
    pooler.signal(SIGCONT);
    EXPECT_TRUE(recovers(api));
}

} // namespace
} // namespace queen::test
