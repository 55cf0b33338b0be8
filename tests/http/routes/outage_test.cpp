// The responses of a broker that cannot connect to its database.
#include "http/routes/api.hpp"

namespace queen::test {
namespace {

TEST(Outage, EveryRouteThatNeedsTheDatabaseReturns503) {
    const Api api({.own_database = true});
    api.take_database_down();
    struct Request {
        std::string method, target, body{}, field = "error", value = "pool";
    };
    const std::string ack =
        R"({"type":"ack","transactionId":"t","partitionId":")" + std::string(kPartitionId) + "\"}";
    const std::vector<Request> requests{
        {"GET", "/health", "", "database", "disconnected"},
        {"GET", "/api/v1/pop/queue/q"},
        {"POST", "/api/v1/ack", ack, "0.success", "false"},
        {"POST", "/api/v1/transaction", R"({"operations":[)" + ack + "]}"},
        {"POST", "/api/v1/lease/" + std::string(kLeaseId) + "/extend"},
        {"GET", "/api/v1/resources/queues/q"},
        {"GET", "/api/v1/resources/queues/q/depth"},
        {"POST", "/api/v1/system/maintenance/pop", R"({"enabled":true})"},
        {"POST", "/api/v1/consumer-groups/g/subscription",
         R"({"subscriptionTimestamp":"2026-11-03"})"},
        {"POST", "/api/v1/dlq/" + std::string(kLeaseId) + "/replay", "", "dlqRowRemoved", "false"},
        {"GET", "/api/v1/timers/q", "", "error", "timers_unavailable"}};
    // A request on a connection that has just been closed gets another error. Use those up first.
    for (int i = 0;
         i < 20 && at(api.ask("GET", "/api/v1/resources/queues/q").body, "error") != "pool"; ++i) {
    }
    std::vector<HttpClient> clients;
    clients.reserve(requests.size());
    for (const auto& request : requests) {
        clients.push_back(api.send(request.method, request.target, request.body));
    }
    auto waiting = api.send("GET", "/api/v1/pop/queue/q?wait=true&timeout=50");
    for (std::size_t i = 0; i < requests.size(); ++i) {
        const auto reply = clients[i].read();
        EXPECT_EQ(reply.status, 503) << requests[i].target;
        EXPECT_EQ(at(reply.body, requests[i].field), requests[i].value)
            << requests[i].target << reply.body;
    }
    EXPECT_EQ(waiting.read().status, 204) << "a 5xx would stop the consumer";
    EXPECT_EQ(api.ask("GET", "/status").status, 200);
    EXPECT_EQ(api.ask("GET", "/api/v1/system/candidates").status, 200);
}

} // namespace
} // namespace queen::test
