// A schema 10 database with run-time schedules, races, once-only ids and stopped children.
#include "sql/upgrade/served_dump.hpp"

#include <gmock/gmock.h>

namespace queen::test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;

class UpgradeFromSchema10 : public ServedDump {
protected:
    UpgradeFromSchema10() : ServedDump("release_10.sql") {}
};

TEST_F(UpgradeFromSchema10, VersionsAndAnOperatorsLimitStay) {
    Api api = start();
    EXPECT_EQ(schema(sql), fresh_schema());
    EXPECT_EQ(sql.query("select count(*) from queen.declared_versions where queue = 'deployed' "
                        "group by kind")
                  .column(0),
              "3 3");
    EXPECT_THAT(api.http.get("/api/v1/resources/queues/deployed/options").body,
                HasSubstr(R"("maxRunning": 1,)"));
    EXPECT_THAT(api.http.get("/api/v1/timers/deployed").body, HasSubstr("20 0 1 1 *"));
    EXPECT_THAT(next_job(api, "deployed"), HasSubstr("card 4711"));
}

TEST_F(UpgradeFromSchema10, SchedulesFromBeforeAndAfterEncryptionFire) {
    Api api = start();
    EXPECT_THAT(api.http.get("/api/v1/timers/digests/task:digest:plain").body,
                AllOf(HasSubstr("0 9 1 1 *"), HasSubstr("Europe/Rome")));
    api.http.post("/api/v1/schedules/digests/run/task:digest:plain", "{}");
    EXPECT_THAT(next_job(api, "digests"), HasSubstr("set before encryption"));
    api.http.post("/api/v1/schedules/digests/run/task:digest:sealed", "{}");
    EXPECT_THAT(next_job(api, "digests"), HasSubstr("set after encryption"));
}

TEST_F(UpgradeFromSchema10, RacesKeepTheirWinnersAndResume) {
    Api api = start();
    EXPECT_THAT(status_of(api, "votes/counted"), HasSubstr("in favour"));
    EXPECT_THAT(steps_of(api, "votes/counted"), HasSubstr(R"("value":"voted")"));
    EXPECT_THAT(steps_of(api, "races/decided"),
                AllOf(HasSubstr(R"("value":"withdrawn")"), HasSubstr("changed my mind")));
    api.http.post("/api/v1/jobs/races/decided/signals/go", R"({"value": 1})");
    EXPECT_THAT(next_job(api, "races"), HasSubstr(R"("jobId":"decided")"));

    EXPECT_THAT(status_of(api, "quotes/open-quote"),
                AllOf(HasSubstr(R"("state": "waiting")"), HasSubstr(R"("jobId": "undecided")")));
    api.http.post("/api/v1/jobs/races/undecided/signals/withdraw", R"({"value": 1})");
    EXPECT_THAT(next_job(api, "races"), HasSubstr(R"("jobId":"undecided")"));
}

TEST_F(UpgradeFromSchema10, OnceOnlyIdsStayTaken) {
    const std::string again = R"({"items":[
        {"queue":"once","jobId":"sent","transactionId":"$once:1","payload":1},
        {"queue":"once","jobId":"unsent","transactionId":"$once:2","payload":2},
        {"queue":"once","jobId":"new","transactionId":"$once:3","payload":3}]})";
    Api api = start();
    EXPECT_THAT(next_job(api, "once"), HasSubstr(R"("jobId":"unsent")"));
    EXPECT_THAT(column(api.http.post("/api/v1/push", again), "status"),
                ElementsAre("duplicate", "duplicate", "queued"));
    EXPECT_THAT(status_of(api, "once/sent"), HasSubstr("invoice 1"));
}

TEST_F(UpgradeFromSchema10, ACompensatedJobAndItsChildStayStopped) {
    Api api = start();
    EXPECT_THAT(status_of(api, "sagas/refunded"), HasSubstr(R"("compensation": "compensated")"));
    EXPECT_EQ(api.http.post("/api/v1/jobs/sagas/refunded/retry", "{}").status, 409);
    EXPECT_THAT(status_of(api, "sagas/stopped"), HasSubstr(R"("state": "cancelled")"));
    EXPECT_THAT(steps_of(api, "sagas/stopped"), HasSubstr("parcel 17"));
}

TEST_F(UpgradeFromSchema10, ParentsKeepTheErrorsOfTheirDeadChildren) {
    Api api = start();
    EXPECT_THAT(status_of(api, "flows/paid-otherwise"),
                AllOf(HasSubstr(R"("state": "completed")"), HasSubstr("paid from the wallet")));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/paid-otherwise/children?name=charge").body,
                AllOf(HasSubstr(R"("jobId":"declined")"), HasSubstr("card 4711 was declined")));
    EXPECT_THAT(status_of(api, "flows/died-of-child"),
                AllOf(HasSubstr(R"("state": "dead")"), HasSubstr("card 4711 was declined")));
    EXPECT_THAT(api.http.get("/api/v1/jobs/flows/died-of-child/children?name=charge").body,
                AllOf(HasSubstr(R"("jobId":"also-declined")"), HasSubstr("CardDeclined")));
}

TEST_F(UpgradeFromSchema10, AParentResumesWhenItsInvokedChildCompletes) {
    Api api = start();
    EXPECT_THAT(api.http.get("/api/v1/pop/queue/charges?autoAck=true&wait=true&timeout=30000").body,
                HasSubstr(R"("jobId":"unpaid")"));
    EXPECT_THAT(next_job(api, "flows"), HasSubstr(R"("jobId":"awaits-child")"));
    EXPECT_THAT(steps_of(api, "flows/awaits-child"),
                AllOf(HasSubstr("reservation 17"), HasSubstr(R"("completed": 1)")));
}

} // namespace
} // namespace queen::test
