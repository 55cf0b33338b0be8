// queen.enqueue and maxPending on a real broker.
#include "harness/api.hpp"
#include "harness/broker_process.hpp"
#include "harness/eventually.hpp"
#include "harness/sql_session.hpp"
#include "support/exposition.hpp"
#include "support/postgres.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace queen::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class Producing : public testing::Test {
protected:
    std::string metric(const std::string& name) {
        return parse_exposition(api.http.get("/metrics/prometheus").body).value(name);
    }
    void set_maintenance(const std::string& enabled) {
        ASSERT_EQ(
            api.http.post("/api/v1/system/maintenance", R"({"enabled":)" + enabled + "}").status,
            200);
    }

    std::string conninfo =
        TestPostgres::shared().conninfo(TestPostgres::shared().create_installed_database());
    TempDirectory directory;
    BrokerProcess broker{{.config = "database: {url: \"" + conninfo + "\", sessions: 6}\n",
                          .data_directory = directory.path() + "/data"}};
    Api api{broker.port()};
    SqlSession sql{conninfo};
};

TEST_F(Producing, EnqueuedMessagesWaitOutMaintenanceAndShareTheDedupWindowOfPushes) {
    api.push_ids("q", "p", {"pushed"});
    ASSERT_THAT(api.pop("q", "autoAck=true").ids(), ElementsAre("pushed"));
    set_maintenance("true");
    sql.script(R"(select queen.enqueue('q', '1', 'p', 'pushed'),
                         queen.enqueue('q', '{"n": 2}', 'p', 'enqueued', '{"trace": "t"}'))");
    EXPECT_TRUE(eventually([&] { return metric("queen_enqueue_staged") == "2"; }));

    set_maintenance("false");
    const Popped popped = api.pop("q", "wait=true");
    EXPECT_THAT(popped.ids(), ElementsAre("enqueued"));
    EXPECT_THAT(popped.body, HasSubstr(R"("data":{"n": 2})"));
    EXPECT_THAT(popped.body, HasSubstr(R"("headers":{"trace": "t"})"));
    EXPECT_THAT(column(api.push_ids("q", "p", {"enqueued"}), "status"), ElementsAre("duplicate"));
}

TEST_F(Producing, AFullQueueRejectsPushesUntilItIsConsumed) {
    api.push_ids("q", "p", {"a", "b"});
    ASSERT_EQ(api.configure("q", R"({"maxPending":2})").status, 200);
    ASSERT_THAT(api.configure("q", "{}").body, testing::ContainsRegex(R"("maxPending": ?2)"));
    ASSERT_TRUE(eventually([&] { return api.push_ids("q", "p", {"a"}).status == 429; }));

    const HttpResponse rejected = api.http.post(
        "/api/v1/push", R"({"items":[{"queue":"other","payload":1},{"queue":"q","payload":2}]})");
    EXPECT_EQ(rejected.status, 429);
    EXPECT_EQ(rejected.header("Retry-After"), "1");
    EXPECT_THAT(rejected.body, HasSubstr("queue_full"));
    EXPECT_EQ(sql.integer("select count(*) from queen.log_segments"), 1);

    EXPECT_THAT(api.pop("q", "autoAck=true").ids(), ElementsAre("a", "b"));
    EXPECT_TRUE(eventually([&] { return api.push_ids("q", "p", {"c"}).status == 201; }));
}

} // namespace
} // namespace queen::test
