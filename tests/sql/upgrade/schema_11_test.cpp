// A schema 11 database with owned children, declared streams and messages that groups have lost,
// and brokers of that schema during the upgrade.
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

    /// The message whose transaction id, partition id and lease id the query returns.
    Message leased_message(const std::string& query) {
        const auto row = sql.query(query);
        Message leased;
        leased.transaction_id = row.get(0, 0);
        leased.partition_id = row.get(0, 1);
        leased.lease_id = row.get(0, 2);
        return leased;
    }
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
                      R"({"queue":"readings","owner":"trips","options":{"maxDeliveries":5}})");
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

// A running broker sends and reads these by position.
TEST_F(UpgradeFromSchema11, NoRowTypeChanges) {
    const std::string types =
        "select relname, array(select attname || ' ' || atttypid from pg_attribute where attrelid "
        "= c.oid order by attnum) as fields from pg_class c "
        "where relnamespace = 'queen'::regnamespace and relkind = 'c'";
    sql.script("create table released as " + types);
    install_schema(sql);
    EXPECT_EQ(sql.query("select relname from released r join (" + types +
                        ") t using (relname) where r.fields <> t.fields")
                  .column(0),
              "");
}

// A running broker has prepared its calls, and fails if their result type changes.
TEST_F(UpgradeFromSchema11, EveryFunctionThatItsBrokerCallsKeepsItsArgumentsAndResult) {
    const std::string functions =
        "select proname, pg_get_function_result(oid) as result, pronargs - pronargdefaults as "
        "required, proargtypes::text || ' ' as types, (select array_agg(a) from "
        "unnest(proargnames, proargmodes) u (a, mode) where mode is null or mode = 'i') as names "
        "from pg_proc where pronamespace = 'queen'::regnamespace";
    sql.script("create table released as " + functions);
    sql.query(
        "delete from released where proname <> all (regexp_split_to_array($1, '[[:space:]]+'))",
        {text_of("release_11_calls.txt")});
    ASSERT_GT(sql.integer("select count(*) from released"), 100);
    install_schema(sql);
    EXPECT_EQ(sql.query("select proname from released r where not exists (select from (" +
                        functions +
                        ") f where f.proname = r.proname and f.result = r.result and f.required <= "
                        "r.required and starts_with(f.types, ltrim(r.types)) and "
                        "coalesce(f.names @> r.names, true))")
                  .column(0),
              "");
}

// Each installer statement commits by itself, so running brokers see every intermediate schema. A
// changed result type fails on the old connection, and an ambiguous name on a new one.
TEST_F(UpgradeFromSchema11, ItsBrokersGetTheSameResultsAfterEveryStatement) {
    const auto old_broker = [&] {
        SqlSession session(server().conninfo(database));
        session.script(text_of("release_11_statements.sql"));
        return session;
    };
    const auto replay = [](SqlSession& session) {
        session.script("begin");
        auto results = session.one("select pg_temp.work()");
        session.script("rollback");
        return results;
    };
    auto broker = old_broker();
    const auto expected = replay(broker);
    EXPECT_THAT(expected, AllOf(HasSubstr(" new\n"), HasSubstr("child completed\nduplicate\n"),
                                HasSubstr("given_up owners owner\nno_group\nmoved 1\n"),
                                HasSubstr("waiting missing\nstopped\ncurrent missing\n")));
    for (const auto& step : pending_steps(sql)) {
        SCOPED_TRACE("after " + step.description);
        sql.script(step.sql);
        auto reconnected = old_broker();
        ASSERT_EQ(replay(broker), expected);
        ASSERT_EQ(replay(reconnected), expected);
    }
}

} // namespace
} // namespace queen::test
