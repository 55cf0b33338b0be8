// A schema 6 database with priorities, tracked jobs in every state and back-off.
#include "sql/upgrade/served_dump.hpp"

#include <gmock/gmock.h>

namespace queen::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class UpgradeFromSchema6 : public ServedDump {
protected:
    UpgradeFromSchema6() : ServedDump("release_6.sql") {}
};

TEST_F(UpgradeFromSchema6, JobsKeepTheirStates) {
    Api api = start();
    EXPECT_EQ(schema(sql), fresh_schema());
    for (const auto& [id, state] : {std::pair{"j0", "completed"},
                                    {"j1", "retrying"},
                                    {"j2", "dead"},
                                    {"j3", "cancelled"},
                                    {"j4", "running"},
                                    {"j7", "cancelled"},
                                    {"j8", "waiting"},
                                    {"later", "scheduled"}}) {
        EXPECT_THAT(api.http.get(std::string("/api/v1/jobs/tasks/") + id).body,
                    HasSubstr(std::string(R"("state": ")") + state))
            << id;
    }
    EXPECT_THAT(api.http.get("/api/v1/jobs/tasks/j0").body, HasSubstr(R"("pages")"));
    EXPECT_THAT(api.http.get("/api/v1/jobs/tasks?error=declined").body, HasSubstr(R"("j1")"));
    EXPECT_THAT(api.http.get("/api/v1/dlq?queue=tasks").body, HasSubstr(R"("jobId":"j2")"));
    EXPECT_THAT(api.http.get("/api/v1/timers/tasks/schedule:nightly").body, HasSubstr("cron"));
    EXPECT_THAT(api.pop("tasks", "batch=100").ids(), ElementsAre("m10", "m11", "m13"));
    EXPECT_THAT(api.pop("fifo", "batch=100").ids(), ElementsAre());
    EXPECT_THAT(api.pop("log", "batch=100").ids(), ElementsAre());
}

TEST_F(UpgradeFromSchema6, UnfinishedJobsComeBackByPriority) {
    age("2 hours");
    Api api = start();
    const auto ids = api.pop("tasks", "batch=100&wait=true&timeout=30000").ids();
    ASSERT_GE(ids.size(), 2U);
    EXPECT_THAT(std::vector(ids.begin(), ids.begin() + 2), ElementsAre("m6", "m12"));
    EXPECT_THAT(ids, testing::IsSupersetOf({"m1", "m4", "m5", "m10", "m11", "m13"}));
    for (const char* finished : {"m0", "m2", "m3", "m7", "m8", "m9"}) {
        EXPECT_THAT(ids, testing::Not(testing::Contains(finished)));
    }
}

} // namespace
} // namespace queen::test
