// A schema 11 database with owned children, declared streams and messages that groups have lost.
#include "sql/upgrade/served_dump.hpp"
#include "support/sql_files.hpp"

#include <gmock/gmock.h>

namespace queen::test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::UnorderedElementsAre;

class UpgradeFromSchema11 : public ServedDump {
protected:
    UpgradeFromSchema11() : ServedDump("release_11.sql") {}
};

TEST_F(UpgradeFromSchema11, ARaceResumesWhenItsOwnedChildCompletes) {
    Api api = start();
    EXPECT_EQ(schema(sql), fresh_schema());
    EXPECT_THAT(api.http.get("/api/v1/pop/queue/charges?autoAck=true&wait=true&timeout=30000").body,
                HasSubstr(R"("jobId":"unpaid")"));
    EXPECT_THAT(next_job(api, "purchases"), HasSubstr(R"("jobId":"undecided")"));
    EXPECT_THAT(steps_of(api, "purchases/undecided"),
                AllOf(HasSubstr("reservation 17"), HasSubstr(R"("completed": 1)")));
}

TEST_F(UpgradeFromSchema11, TheChildOfAPendingJoinGetsTheTimeOfItsEnd) {
    sql.script("update queen.jobs set outcome = 'completed', finished_at = '2020-01-01' "
               "where job_id = 'unpaid';"
               "update queen.job_children set outcome = 'completed' where job_id = 'unpaid'");
    install_schema(sql);
    EXPECT_EQ(sql.one("select ended_at::date from queen.job_children where job_id = 'unpaid'"),
              "2020-01-01");
}

TEST_F(UpgradeFromSchema11, AParentStillOwnsItsPendingChild) {
    Api api = start();
    EXPECT_EQ(api.http.request("DELETE", "/api/v1/jobs/purchases/undecided").status, 200);
    sql.wait_for("exists (select from queen.jobs where job_id = 'unpaid' and undone)");
    EXPECT_THAT(status_of(api, "charges/unpaid"),
                AllOf(HasSubstr(R"("state": "cancelled")"),
                      HasSubstr(R"("givenUpBy": {"jobId": "undecided")")));
}

TEST_F(UpgradeFromSchema11, AStopEndsWithTheLeaseOfItsChild) {
    age("2 hours");
    Api api = start();
    EXPECT_THAT(next_job(api, "purchases"), HasSubstr(R"("jobId":"giving-up")"));
    EXPECT_THAT(steps_of(api, "purchases/giving-up"),
                HasSubstr(R"("name":"card","kind":"timeout")"));
    EXPECT_THAT(status_of(api, "charges/held"),
                AllOf(HasSubstr(R"("state": "cancelled")"), HasSubstr(R"("held": false)")));
}

TEST_F(UpgradeFromSchema11, AChildThatIsBeingStoppedCanStillComplete) {
    age("1 minute"); // so that the next check of the stop is due
    Api api = start();
    EXPECT_THAT(status_of(api, "purchases/giving-up"), HasSubstr(R"("suspended": true)"));
    EXPECT_EQ(api.ack(leased_message("select transaction_id, partition_id, lease from queen.jobs "
                                     "join queen.log_runs using (partition_id) "
                                     "where job_id = 'held'")),
              "true");
    EXPECT_THAT(next_job(api, "purchases"), HasSubstr(R"("jobId":"giving-up")"));
    EXPECT_THAT(steps_of(api, "purchases/giving-up"), HasSubstr(R"("completed": 1)"));
}

TEST_F(UpgradeFromSchema11, AChildThatLostItsRaceStaysStopped) {
    Api api = start();
    EXPECT_THAT(steps_of(api, "trips/rebooked"), HasSubstr(R"("value":"friends")"));
    EXPECT_THAT(status_of(api, "bookings/unbooked"),
                HasSubstr(R"("givenUpBy": {"jobId": "rebooked")"));
    const auto seek = api.http.post("/api/v1/consumer-groups/__QUEUE_MODE__/queues/bookings/seek",
                                    R"({"timestamp":"2000-01-01T00:00:00Z"})");
    EXPECT_EQ(seek.status, 200);
    EXPECT_THAT(api.pop("bookings").ids(), IsEmpty());
}

TEST_F(UpgradeFromSchema11, ARaceThatACompletedChildWonKeepsItsWinner) {
    Api api = start();
    EXPECT_THAT(status_of(api, "charges/paid"), HasSubstr("card 4711 was charged"));
    api.http.post("/api/v1/jobs/purchases/paid-late/signals/go", R"({"value": 1})");
    EXPECT_THAT(next_job(api, "purchases"), HasSubstr(R"("jobId":"paid-late")"));
    EXPECT_THAT(steps_of(api, "purchases/paid-late"),
                AllOf(HasSubstr(R"("value":"card")"), HasSubstr("receipt 17")));
}

TEST_F(UpgradeFromSchema11, ADeadChildIsReplayedOnlyIfItsParentHasNotGoneOn) {
    Api api = start();
    EXPECT_EQ(api.http.post("/api/v1/jobs/charges/declined/retry", "{}").status, 409);
    EXPECT_THAT(api.http.post("/api/v1/dlq/replay", R"({"queue":"charges"})").body,
                AllOf(HasSubstr(R"("replayed":1,)"), HasSubstr("paid-otherwise")));
    EXPECT_THAT(status_of(api, "charges/declined"), HasSubstr(R"("state": "dead")"));
    EXPECT_THAT(status_of(api, "charges/also-declined"), HasSubstr(R"("state": "waiting")"));
    EXPECT_EQ(api.http.post("/api/v1/jobs/purchases/died-of-child/retry", "{}").status, 200);
}

// Schema 11 did not record the cancellation of a dead job.
TEST_F(UpgradeFromSchema11, AJobThatWasCancelledWhileDeadCanStillBeReplayed) {
    Api api = start();
    EXPECT_THAT(api.http.post("/api/v1/dlq/replay", R"({"queue":"subscriptions"})").body,
                HasSubstr(R"("replayed":1,)"));
    EXPECT_THAT(next_job(api, "subscriptions"), HasSubstr("customer 17"));
    EXPECT_THAT(steps_of(api, "subscriptions/cancelled"), HasSubstr("invoice 1"));
}

TEST_F(UpgradeFromSchema11, ADeclaredStreamKeepsItsLeaseAfterAResetAndANewDeclaration) {
    Api api = start();
    const auto lease = [this] {
        return sql.one("select lease_time from queen.queues where name = 'readings'");
    };
    const auto lease_after_reset = [&] {
        api.configure("readings", R"({"leaseTime":5})");
        EXPECT_EQ(lease(), "5");
        api.configure("readings", "{}");
        return lease();
    };
    EXPECT_EQ(lease(), "60");
    EXPECT_EQ(lease_after_reset(), "60");

    const auto declared =
        api.http.post("/api/v1/declarations",
                      R"({"worker":"00000000-0000-4000-8000-000000000001",)"
                      R"("queue":"readings","owner":"trips","options":{"maxDeliveries":5}})");
    EXPECT_THAT(declared.body, HasSubstr(R"("applied": ["maxDeliveries"])"));
    EXPECT_EQ(lease(), "60");
    EXPECT_EQ(lease_after_reset(), "60");
}

TEST_F(UpgradeFromSchema11, AGroupThatASeekCreatedStartsAtThatSeek) {
    Api api = start();
    api.push_ids("readings", "old", {"r3"});
    api.push_ids("readings", "new", {"n1"});
    EXPECT_THAT(
        api.pop("readings", "consumerGroup=late&subscriptionMode=new&partitions=5&batch=100").ids(),
        UnorderedElementsAre("r3", "n1"));
}

TEST_F(UpgradeFromSchema11, TheLossOfAGroupIsStillReported) {
    Api api = start();
    EXPECT_THAT(api.http.get("/api/v1/resources/queues/trimmed/conditions").body,
                AllOf(HasSubstr(R"("group": "slow")"), HasSubstr(R"("messages": 3,)")));
    EXPECT_THAT(pop(api, "trimmed", "slow"), ElementsAre("t5"));
}

TEST_F(UpgradeFromSchema11, ASeekRecoversTheMessagesThatExpiredBehindALease) {
    Api api = start();
    const auto leased = leased_message("select 'e1', partition_id, worker_id "
                                       "from queen.log_consumers where consumer_group = 'reader'");
    EXPECT_EQ(api.ack(leased, "completed", "reader"), "true");
    EXPECT_THAT(pop(api, "expiring", "reader"), ElementsAre("e4"));
    api.http.post("/api/v1/consumer-groups/reader/queues/expiring/partitions/p/seek",
                  R"({"offset":1})");
    EXPECT_THAT(pop(api, "expiring", "reader"), ElementsAre("e2", "e3", "e4"));
}

TEST_F(UpgradeFromSchema11, AnInterruptedJobStaysMarked) {
    Api api = start();
    EXPECT_THAT(next_job(api, "exports"), HasSubstr(R"("interrupted":true)"));
}

} // namespace
} // namespace queen::test
