// A schema 9 database with declarations, weights and sagas.
#include "sql/upgrade/served_dump.hpp"

#include <gmock/gmock.h>

namespace queen::test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class UpgradeFromSchema9 : public ServedDump {
protected:
    UpgradeFromSchema9() : ServedDump("release_9.sql") {}

    static std::string declare(Api& api, const std::string& queue, const std::string& options) {
        return api.http
            .post("/api/v1/declarations",
                  R"({"worker":"00000000-0000-4000-8000-000000000001",)"
                  R"("owner":"shop","defaults":{"ordering":"none","retryLimit":9},"queue":")" +
                      queue + R"(","options":)" + options + "}")
            .body;
    }

    std::string stored(const std::string& queue, const std::string& column) {
        return sql.one("select " + column + " from queen.queues where name = $1", {queue});
    }

    void silence_workers() {
        sql.script("update queen.declaring_workers set seen_at = seen_at - interval '1 day'");
    }
};

TEST_F(UpgradeFromSchema9, RunningWorkersStayLiveAndAnOperatorsValueOutlastsTheRollback) {
    const std::string older = R"({"maxRunning":20,"encryptionEnabled":true})";
    Api api = start();
    EXPECT_EQ(schema(sql), fresh_schema());
    EXPECT_THAT(declare(api, "deployed", older), HasSubstr(R"("waiting")"));
    silence_workers();
    EXPECT_THAT(declare(api, "deployed", older), HasSubstr(R"("current")"));
    EXPECT_EQ(stored("deployed", "max_running"), "1");
    EXPECT_THAT(next_job(api, "deployed"), HasSubstr("card 4711"));
}

TEST_F(UpgradeFromSchema9, ARevertSwitchesEncryptionOnAgain) {
    Api api = start();
    EXPECT_EQ(stored("reverted", "encryption_enabled"), "f");
    silence_workers();
    declare(api, "reverted", R"({"encryptionEnabled":true})");
    EXPECT_EQ(stored("reverted", "encryption_enabled"), "t");
}

TEST_F(UpgradeFromSchema9, TheFirstWorkerLeavesAConfiguredQueueAsItIs) {
    Api api = start();
    EXPECT_THAT(declare(api, "configured", "{}"), HasSubstr(R"("current")"));
    EXPECT_EQ(stored("configured", "(max_running, retry_limit)"), "(5,3)");
}

TEST_F(UpgradeFromSchema9, WeightsAndASpentWindowStay) {
    // ServedDump moves the columns to the present, but not the times inside an array.
    sql.script(
        "update queen.group_limits set charges[1].at = now() where cardinality(charges) = 1");
    Api api = start();
    const auto pop_gold = [&api] {
        return Api::read_pop(api.http.get("/api/v1/pop/queue/weighted/partition/gold-a")).ids();
    };
    EXPECT_THAT(api.http.get("/api/v1/resources/queues/weighted/options").body,
                HasSubstr("gold-*"));
    EXPECT_THAT(pop_gold(), IsEmpty());
    api.configure("weighted", R"({"rate": ""})");
    EXPECT_THAT(pop_gold(), ElementsAre("w3"));
}

TEST_F(UpgradeFromSchema9, MessagesCompensationsAndIdentitiesStay) {
    Api api = start();
    api.http.post("/api/v1/jobs/flows/receives/messages/cart", R"({"value": "sent late"})");
    EXPECT_THAT(next_job(api, "flows"), HasSubstr(R"("jobId":"receives")"));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/receives/steps").body,
                AllOf(HasSubstr("receipt 17"), HasSubstr("sent early"), HasSubstr("sent late")));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/refunded").body, HasSubstr("compensated"));
    EXPECT_THAT(next_job(api, "replays"), HasSubstr(R"("originalTransactionId":"first")"));
}

} // namespace
} // namespace queen::test
