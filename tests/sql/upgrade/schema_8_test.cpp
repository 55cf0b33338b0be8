// A schema 8 database with limits, workflows and notices.
#include "sql/upgrade/served_dump.hpp"

#include <gmock/gmock.h>

namespace queen::test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class UpgradeFromSchema8 : public ServedDump {
protected:
    UpgradeFromSchema8() : ServedDump("release_8.sql") {}

    static std::vector<std::string> pop_key(Api& api, const std::string& queue,
                                            const std::string& key) {
        const Popped popped = Api::read_pop(
            api.http.get("/api/v1/pop/queue/" + queue + "/partition/" + key + "?batch=9"));
        EXPECT_LT(popped.status, 300) << popped.body;
        return popped.ids();
    }

    /// Acknowledges a job under the lease that it has in the dump.
    std::string ack_running(Api& api, const std::string& job, const std::string& status) {
        const auto row = sql.query("select j.transaction_id, j.partition_id, (s.run).lease from "
                                   "queen.jobs j, queen._job_status(j) s where j.job_id = $1",
                                   {job});
        Message message;
        message.transaction_id = row.get(0, 0);
        message.partition_id = row.get(0, 1);
        message.lease_id = row.get(0, 2);
        return api.ack(message, status);
    }
};

// The queue may run four jobs: one for each key, but two for `gold`. a1 and gold1 are running.
TEST_F(UpgradeFromSchema8, RunningJobsCountAgainstLimitsAndOverrides) {
    Api api = start();
    EXPECT_EQ(schema(sql), fresh_schema());
    EXPECT_THAT(pop_key(api, "limited", "a"), IsEmpty());
    EXPECT_THAT(pop_key(api, "limited", "gold"), ElementsAre("gold2"));
    EXPECT_THAT(pop_key(api, "limited", "b"), ElementsAre("b1"));
    EXPECT_THAT(pop_key(api, "limited", "c"), IsEmpty());
    EXPECT_EQ(ack_running(api, "a1", "completed"), "true");
    EXPECT_THAT(pop_key(api, "limited", "c"), ElementsAre("c1"));
}

TEST_F(UpgradeFromSchema8, HoldsAndSpentRatesStay) {
    Api api = start();
    EXPECT_THAT(pop_key(api, "rated", "r"), IsEmpty());
    api.configure("rated", R"({"rate": ""})");
    EXPECT_THAT(pop_key(api, "rated", "r"), ElementsAre("r3"));
    for (const std::string queue : {"limited", "held"}) {
        EXPECT_THAT(pop_key(api, queue, "h"), IsEmpty()) << queue;
        api.http.post("/api/v1/resources/queues/" + queue + "/unthrottle", "{}");
        EXPECT_THAT(pop_key(api, queue, "h"), ElementsAre("h2")) << queue;
    }
}

TEST_F(UpgradeFromSchema8, SuspendedJobsKeepTheirRecordsAndResume) {
    Api api = start();
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/sleeps/steps").body,
                AllOf(HasSubstr("receipt 17"), HasSubstr("card declined"), HasSubstr("sent early"),
                      HasSubstr(R"("nap")")));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/sleeps").body, HasSubstr("half done"));
    api.http.post("/api/v1/jobs/flows/waits/signals/yes", R"({"value": 7})");
    EXPECT_THAT(next_job(api, "flows"), HasSubstr(R"("jobId":"waits")"));
    api.http.get("/api/v1/pop/queue/children?autoAck=true&wait=true&timeout=30000");
    EXPECT_THAT(next_job(api, "flows"), HasSubstr(R"("jobId":"joins")"));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/joins/children?name=all").body,
                HasSubstr("first result"));
    EXPECT_THAT(api.http.get("/api/v1/schedules").body, HasSubstr("schedule:nightly"));
}

TEST_F(UpgradeFromSchema8, SentAndWaitingNoticesArrive) {
    Api api = start();
    EXPECT_THAT(next_job(api, "hooks$failures"), HasSubstr("arguments of dead"));
    ack_running(api, "cancelled", "failed");
    EXPECT_THAT(next_job(api, "hooks$failures"), HasSubstr("arguments of cancelled"));
}

} // namespace
} // namespace queen::test
