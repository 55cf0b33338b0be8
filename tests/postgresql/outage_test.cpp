#include "postgresql/deployment.hpp"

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
    static bool recovers(Api& api) {
        return eventually([&] { return api.http.get("/health/ready").status == 200; });
    }
    /// With this setting, a response shows that the broker did not wait for its statement.
    static constexpr const char* kNoTimeout = "statement_timeout: 1h";
};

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
