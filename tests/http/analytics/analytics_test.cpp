#include "broker/analytics/sample.hpp"
#include "http/analytics/tenant_fixture.hpp"
#include "model/names.hpp"
#include "support/sql_files.hpp"

namespace queen::test {
namespace {

using namespace std::chrono_literals;

class Analytics : public TenantFixture {
protected:
    /// A 30 s sample of queue "q". Each test uses its own day, far from the live broker's samples.
    std::string sample(const std::string& broker, const std::string& end,
                       metrics::QueueFigures traffic) {
        const broker::BrokerReading before;
        const broker::BrokerReading after{.at = parse_time(end).value(),
                                          .process = {.resident_bytes = 10 << 20, .cpu_user = 3s},
                                          .pool_size = 4,
                                          .pool_active = 1};
        metrics::TrafficTable::ByQueue queues;
        if (traffic != metrics::QueueFigures{}) {
            queues[queue_key(tenant, "q")].messages = traffic;
        }
        return broker::encode_sample(
            {.broker = broker,
             .process = parse_uuid(sql.one("select md5($1)::uuid", {broker})).value(),
             .number = ++samples,
             .length = 30s,
             .before = before,
             .after = after,
             .traffic = queues});
    }
    bool record(const std::string& json) {
        return sql.yes("select queen.analytics_record_v1($1)", {json});
    }
    void create_queue() {
        sql.query("insert into queen.queues (tenant_id, name) values ($1, 'q')", {tenant});
    }

    int samples = 0;
};

TEST_F(Analytics, SumsTheTrafficOfAllBrokers) {
    push("shop.orders", "p", 3);
    const Broker second("second", "{interval: 100ms}");
    http = std::make_unique<HttpClient>(second.process.port());
    post(
        "transaction",
        R"({"operations":[{"type":"push","items":[{"queue":"shop.orders","partition":"p","payload":1}]}]})");
    const auto messages = pop("shop.orders", "batch=2");
    post("ack", about(messages.at(0), R"("status":"completed")"));
    post("ack", about(messages.at(1), R"("status":"dlq")"));
    await_recorded("sum(push_messages) = 4 and sum(ack_requests) = 2");

    EXPECT_EQ(pick(get("analytics/workload"), "$.rows[*]",
                   "queueName pushRequests pushMessages transactions popRequests popMessages "
                   "ackSuccess ackFailed dlqCount"),
              "shop.orders 1 4 1 1 2 1 1 1");
    EXPECT_EQ(pick(get("analytics/worker-metrics?hostname=first"), "$.summary.totalPushMessages"),
              "3");
    EXPECT_EQ(pick(get("analytics/workload?namespace=other"), "$.rows"), "[]");
    EXPECT_EQ(pick(get("status"), "$",
                   "messages.requests.ack messages.batchEfficiency.pop errors.dlqMessages"),
              "2 2 1");

    tenant = sql.one("select gen_random_uuid()");
    push("shop.orders", "p", 1);
    await_recorded("count(*) > 0");
    EXPECT_EQ(pick(get("analytics/workload"), "$.rows[*].pushMessages"), "1") << "another tenant";
}

TEST_F(Analytics, RecordsNothingWhenDisabled) {
    Broker disabled("disabled", "{enabled: false}");
    http = std::make_unique<HttpClient>(disabled.process.port());
    push("q", "p", 1);
    EXPECT_EQ(pick(get("status?hostname=disabled"), "$",
                   "pointCount messages.requests.push messages.total"),
              "0 null 1");
    EXPECT_EQ(disabled.process.stop(), 0);
    EXPECT_EQ(sql.integer("select count(*) from queen.broker_minutes where broker = 'disabled'"),
              0);
}

TEST_F(Analytics, RecordsWaitingConsumers) {
    create_queue();
    HttpClient consumer(port());
    consumer.start("GET", "/api/v1/pop/queue/q?wait=true", "", headers());
    await_recorded("sum(parked_seconds) > 0.2");
    EXPECT_THAT(pick(get("analytics/queue-parked-replicas"), "$.series[*] ? (@.parkedCount > 0)",
                     "queueName hostname"),
                testing::StartsWith("q first"));
}

TEST_F(Analytics, DistinguishesIdleMinutesFromUnrecordedOnes) {
    create_queue();
    record(sample("a", "2200-01-01T10:00:30", {.push_messages = 60}));
    record(sample("a", "2200-01-01T10:01:00",
                  {.push_messages = 30, .pop_messages = 1, .lag_sum = 5s, .lag_max = 5s}));
    record(sample("b", "2200-01-01T10:01:00",
                  {.push_messages = 30, .pop_messages = 3, .lag_sum = 3s, .lag_max = 1s}));
    record(sample("a", "2200-01-01T10:01:30", {}));
    record(sample("a", "2200-01-01T10:07:30", {.push_messages = 90}));

    const std::string hour = "?from=2200-01-01T10:00:00Z&to=2200-01-01T11:00:00Z";
    EXPECT_EQ(pick(get("status" + hour), "$.throughput[*]",
                   "timestamp ingested ingestedPerSecond avgLagMs queenCpuUserPct"),
              "2200-01-01T10:07:00Z 90 3 null 10 "
              "2200-01-01T10:01:00Z 0 0 null 10 "
              "2200-01-01T10:00:00Z 120 2 2000 15");
    EXPECT_EQ(pick(get("analytics/queue-ops" + hour), "$.series[*]", "queueName pushMessages"),
              "q 120 q 90");
    EXPECT_EQ(pick(get("analytics/queue-lag" + hour), "$[*]", "popCount maxLagMs"),
              "0 null 4 5000.000");
    EXPECT_EQ(pick(get("status/analytics" + hour), "$.dataPoints[*].messages"), "210");
    EXPECT_EQ(pick(get("analytics/system-metrics" + hour), "$.replicas[*]",
                   "hostname timeSeries.0.queenRssMb timeSeries.0.dbPoolIdle"),
              "a 10 3 b 10 3");
    EXPECT_EQ(pick(get("status?from=2200-01-01T08:00&to=2200-01-01T11:00"), "$",
                   "bucketMinutes pointCount"),
              "5 2");
}

TEST_F(Analytics, ARepeatedSampleCountsOnce) {
    create_queue();
    const auto json = sample("a", "2200-01-02T10:00:30", {.push_messages = 7});
    EXPECT_TRUE(record(json));
    EXPECT_FALSE(record(json));
    EXPECT_EQ(pick(get("status?to=2200-01-02T10:00"), "$.throughput[*].ingested"), "7");
}

TEST_F(Analytics, PrunesByAgeAndByRowCount) {
    sql = SqlSession(TestPostgres::shared().conninfo(TestPostgres::shared().create_database()));
    install_schema(sql);
    create_queue();
    for (const char* end : {"2000-01-01T10:01", "2200-01-01T10:02", "2200-01-01T10:03",
                            "2200-01-01T10:03:30", "2200-01-01T10:04"}) {
        record(sample("a", end, {.push_messages = 1}));
    }
    const auto prune = [this](int max_rows) {
        sql.wait_for("not queen.analytics_prune_v1(86400000, $1, 1)", {max_rows});
        return sql
            .query("select to_char(minute at time zone 'UTC', 'MI') from queen.queue_minutes "
                   "full join queen.broker_minutes using (minute) order by 1")
            .column(0);
    };
    EXPECT_EQ(prune(100), "01 02 03");
    EXPECT_EQ(prune(3), "01 02 03");
    EXPECT_EQ(prune(1), "03");
}

TEST_F(Analytics, ReportsTheCurrentStateOfQueues) {
    push("a", "p", 3);
    push("b", "p", 1);
    push("b", "r", 1);
    ASSERT_EQ(pop("a", "batch=2").size(), 2u);
    EXPECT_EQ(pick(get("status"), "$",
                   "messages.total messages.pending leases.active leases.totalBatchSize"),
              "5 3 1 2");
    EXPECT_EQ(pick(get("status/queues?limit=1&offset=1"), "$.queues[*]", "name partitions pending"),
              "b 2 2");
    EXPECT_EQ(
        pick(get("status/queues/a"), "$",
             "queue.name queue.config.leaseTime totals.messages.processing partitions.0.pending"),
        "a 60 2 1");
    EXPECT_EQ(
        pick(get("analytics/partition-liveness?limit=1"), "$.rows[*]", "queue live1h pending"),
        "b 2 2");
    EXPECT_EQ(pick(get("analytics/postgres-stats"),
                   R"($.tables[*] ? (@.name == "queues" && @.bytes > 0).name)"),
              "queues");
}

TEST_F(Analytics, GroupsSimilarDeadLetterErrors) {
    push("q", "p", 3);
    for (const std::string& error :
         std::vector<std::string>{"order 17 late on 2026-01-02",
                                  "order 4 late on 2026-03-04T10:00:00Z", "no user " + tenant}) {
        post("ack",
             about(pop("q", "batch=1").at(0), R"("status":"dlq","error":)" + json::quoted(error)));
    }
    EXPECT_EQ(pick(get("analytics/dlq-signatures?queue=q"), "$.signatures[*]", "text n"),
              "order <n> late on <date> 2 no user <id> 1");
    EXPECT_EQ(pick(get("analytics/dlq-signatures?queue=q&limit=1"), "$", "rowsNow sample"), "3 1");
    EXPECT_EQ(pick(get("status"), "$.deadLetterQueue", "currentMessages affectedPartitions"),
              "3 1");
}

TEST_F(Analytics, ReportsWhatRetentionRemoved) {
    push("q", "p", 1);
    sql.query(
        "insert into queen.retention_history (partition_id, messages_deleted, retention_type) "
        "values ($1, 5, 'retention'), ($1, 2, 'max_wait_time_eviction')",
        {pop("q", "").at(0).partition_id});
    sql.script("insert into queen.retention_history (queue_id, messages_deleted, retention_type, "
               "executed_at) select id, 10, 'retention', (select min(executed_at) from "
               "queen.retention_history) from queen.queues where name = 'q'");
    EXPECT_EQ(
        pick(get("analytics/retention"), "$.series[*]", "retentionMsgs evictionMsgs totalMsgs"),
        "15 2 17");
    EXPECT_EQ(pick(get("analytics/retention?queue=other"), "$.series"), "[]");
}

TEST_F(Analytics, RejectsInvalidParameters) {
    expect_error(get("status?from=yesterday"), 400, "from");
    expect_error(get("status?queue=a%00"), 400, "queue");
    expect_error(get("status/analytics?interval=week"), 400, "interval");
    expect_error(get("status/queues/missing"), 404, "Queue not found");
    expect_error(get("analytics/dlq-signatures"), 400, "queue required");
    expect_error(get("analytics/dlq-signatures?queue=missing"), 404, "Queue not found");
    expect_error(get("analytics/unknown"), 404, "no_such_route");
    EXPECT_EQ(get("status?from=0001-01-01&to=9999-12-31T23:59:59").status, 200);
}

} // namespace
} // namespace queen::test
