// A schema 7 database with suspended workflows.
#include "sql/upgrade/served_dump.hpp"

#include <gmock/gmock.h>

namespace queen::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;

class UpgradeFromSchema7 : public ServedDump {
protected:
    UpgradeFromSchema7() : ServedDump("release_7.sql") {}
};

TEST_F(UpgradeFromSchema7, SuspendedJobsKeepTheirStepsAndSignals) {
    Api api = start();
    EXPECT_EQ(schema(sql), fresh_schema());
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows?state=suspended").body,
                AllOf(HasSubstr(R"("sleeps")"), HasSubstr(R"("waits")"), HasSubstr(R"("joins")")));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/sleeps/steps").body, HasSubstr("charge"));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/waits/steps").body,
                AllOf(HasSubstr("first"), HasSubstr("early")));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/timed%20out").body, HasSubstr("StepTimeoutError"));
    EXPECT_THAT(api.http.get("/api/v1/schedules").body, HasSubstr("schedule:nightly"));
}

TEST_F(UpgradeFromSchema7, ASignalAndTheLastChildResumeTheirJobs) {
    Api api = start();
    api.http.post("/api/v1/jobs/flows/waits/signals/approved", R"({"value": 7})");
    EXPECT_THAT(next_job(api, "flows"), HasSubstr(R"("jobId":"waits")"));
    api.http.get("/api/v1/pop/queue/children?autoAck=true&wait=true&timeout=30000");
    EXPECT_THAT(next_job(api, "flows"), HasSubstr(R"("jobId":"joins")"));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/joins/steps").body,
                HasSubstr(R"("completed": 2)"));
}

TEST_F(UpgradeFromSchema7, ASleepEndsAtItsDeadlineAndTheOtherWaitsGoOn) {
    age("2 hours");
    Api api = start();
    sql.wait_for("exists (select from queen.job_steps where name = 'nap' and kind = 'timeout')");
    EXPECT_THAT(steps_of(api, "flows/sleeps"), HasSubstr(R"("timedOut":[])"));
    EXPECT_THAT(steps_of(api, "flows/waits"),
                HasSubstr(R"("pending":[{"name":"approved","kind":"wait")"));
    EXPECT_THAT(steps_of(api, "flows/joins"),
                HasSubstr(R"("pending":[{"name":"rows","kind":"join")"));
}

} // namespace
} // namespace queen::test
