// Without its synchronous standby, the primary makes a commit visible once the wait is cancelled.
// Neither the request nor its retry may report success, because a failover loses that commit.
#include "postgresql/deployment.hpp"

#include <future>

namespace queen::test {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;

class Replication : public testing::Test {
protected:
    void SetUp() override {
        sql.script("set synchronous_commit = local");
        sql.script("alter system set synchronous_standby_names = '*'");
        sql.script("select pg_reload_conf()");
        sql.wait_for("exists (select from pg_stat_replication where sync_state = 'sync')");
        sql.script("checkpoint"); // the checkpointer is the process that turns the waits on
    }
    /// Cancels every replication wait until the request returns, as the statement timeout would.
    HttpResponse without_standby(const std::function<HttpResponse()>& request) {
        auto response = std::async(std::launch::async, request);
        while (response.wait_for(20ms) != std::future_status::ready) {
            sql.script(
                "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'");
        }
        return response.get();
    }
    void expect_unconfirmed_twice(const char* method, const std::string& target,
                                  const std::string& body = {}) {
        for (const char* attempt : {"first attempt", "retry"}) {
            SCOPED_TRACE(std::string(attempt) + " of " + method + " " + target + " " + body);
            const auto response =
                without_standby([&] { return api.http.request(method, target, body); });
            expect_retry_later(response);
            EXPECT_THAT(response.body, HasSubstr("outcome unknown"));
        }
    }

    TestPostgres primary;
    Standby standby{primary};
    SqlSession sql{primary.conninfo()};
    BrokerProcess broker{broker_options(primary.conninfo() + " host=" + standby.host() + "," +
                                        socket_directory(primary))};
    Api api{broker.port()};
};

TEST_F(Replication, AdministrativeWritesAndTheirRetriesAreNotConfirmed) {
    api.push_ids("q", "p", {"a", "b"});
    const auto dead = api.pop("q", "batch=1").messages.at(0);
    api.ack(dead, "dlq");
    api.ack(api.pop("q", "batch=1").messages.at(0), "dlq");
    api.pop("q", "consumerGroup=g");
    standby.stop();
    expect_unconfirmed_twice("POST", "/api/v1/configure",
                             R"({"queue":"q","options":{"leaseTime":7}})");
    expect_unconfirmed_twice(
        "POST", "/api/v1/timers",
        R"([{"op":"schedule","queue":"q","timerKey":"k","txn":"t","delayMs":3600000,"payload":"MQ=="}])");
    expect_unconfirmed_twice("DELETE", "/api/v1/timers/q/k");
    expect_unconfirmed_twice("POST", "/api/v1/consumer-groups/g/queues/q/seek",
                             R"({"toEnd":true})");
    expect_unconfirmed_twice("DELETE", "/api/v1/consumer-groups/g");
    expect_unconfirmed_twice("DELETE", "/api/v1/messages/" + dead.partition_id + "/a");
    expect_unconfirmed_twice("DELETE", "/api/v1/dlq?queue=q");
    expect_unconfirmed_twice("DELETE", "/api/v1/resources/queues/q");
    expect_unconfirmed_twice("POST", "/api/v1/system/maintenance/pop", R"({"enabled":true})");
    EXPECT_EQ(api.http.get("/health/ready").status, 503);
    standby.start();
    EXPECT_TRUE(eventually([&] { return api.http.get("/health/ready").status == 200; }));
}

TEST_F(Replication, ADuplicateOrARepeatedAckIsConfirmedOnlyAfterReplication) {
    api.push_ids("q", "p", {"a"});
    const auto message = api.pop("q").messages.at(0);
    const std::string push = R"({"items":[{"queue":"q","payload":1,"transactionId":"b"}]})";
    standby.stop();
    expect_unconfirmed_twice("POST", "/api/v1/push", push);
    expect_unconfirmed_twice("POST", "/api/v1/push", push); // now with the hash in the dedup cache
    expect_unconfirmed_twice("POST", "/api/v1/ack",
                             R"({"transactionId":"a","partitionId":")" + message.partition_id +
                                 R"(","leaseId":")" + message.lease_id + "\"}");
    expect_unconfirmed_twice(
        "POST", "/api/v1/transaction",
        R"({"operations":[{"type":"push","items":[{"queue":"q","payload":1,"transactionId":"c"}]}]})");
    standby.start();
    EXPECT_THAT(column(api.http.post("/api/v1/push", push), "status"), ElementsAre("duplicate"));
}

TEST_F(Replication, MessagesThatAutoAckHasConsumedAreStillDelivered) {
    api.push_ids("q", "p", {"a", "b", "c"});
    standby.stop();
    const auto pop = [&](const std::string& target) {
        return without_standby([&] { return api.http.get("/api/v1/pop/queue/q" + target); });
    };
    EXPECT_THAT(Api::read_pop(pop("?batch=1&autoAck=true")).ids(), ElementsAre("a"));
    EXPECT_THAT(Api::read_pop(pop("/partition/p?batch=1&autoAck=true")).ids(), ElementsAre("b"));
    expect_retry_later(pop("/partition/p"));
}

TEST_F(Replication, AfterAFailoverTheRetryOfALostPushIsStored) {
    EXPECT_THAT(column(api.push_ids("q", "p", {"safe"}), "status"), ElementsAre("queued"));
    standby.stop();
    const auto push = [&] { return api.push_ids("q", "p", {"lost"}); };
    EXPECT_THAT(column(without_standby(push), "status"), ElementsAre("error"));
    primary.kill9();
    standby.start();
    SqlSession(standby.conninfo("postgres")).script("select pg_promote()");
    ASSERT_TRUE(eventually([&] { return api.http.get("/health/ready").status == 200; }));
    EXPECT_THAT(column(push(), "status"), ElementsAre("queued"));
    EXPECT_THAT(api.pop("q", "batch=10").ids(), ElementsAre("safe", "lost"));
}

} // namespace
} // namespace queen::test
