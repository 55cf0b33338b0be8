#include "http/analytics/tenant_fixture.hpp"

namespace queen::test {
namespace {

const std::string kOffsets = "$.entries[*].records[*].offset";
const std::string kPartitions = "$.entries[*].partitions[*]";

class Fetch : public TenantFixture {
protected:
    /// A request with one entry for queue "q".
    HttpResponse read(const std::string& path, const std::string& members) {
        return post(path, R"({"entries":[{"queue":"q",)" + members + "}]}");
    }
    HttpResponse fetch(const std::string& members) { return read("fetch", members); }
    HttpResponse changed(const std::string& members) { return read("partitions/changed", members); }
    std::string partition_id() {
        return sql.one("select id from queen._find_partition($1, 'q', 'Default')", {tenant});
    }
};

TEST_F(Fetch, ReadsFromAnyOffsetWithoutConsuming) {
    push("q", "Default", 3);
    post("configure", R"({"queue":"q","options":{"encryptionEnabled":true}})");
    push("q", "Default", 1, "1.50");
    EXPECT_EQ(
        pick(fetch(R"("offset":2)"), "$.entries[0].records[*]", "offset transactionId payload"),
        "2 t2 1 3 t3 1.50");
    EXPECT_EQ(
        pick(fetch(R"("offset":4)"), "$.entries[0]", "records logStartOffset highWatermark error"),
        "[] 0 4 absent");
    EXPECT_EQ(pop("q", "batch=10").size(), 4u);
}

TEST_F(Fetch, LimitsBytesButAlwaysReturnsAMessage) {
    push("q", "Default", 4, json::quoted(std::string(300'000, 'x')));
    EXPECT_EQ(pick(fetch(R"("offset":1,"maxBytes":1)"), kOffsets), "1");
    EXPECT_EQ(pick(fetch(R"("offset":1,"maxBytes":700000)"), kOffsets), "1 2");
    EXPECT_EQ(pick(fetch(R"("offset":0,"maxBytes":99999999999)"), kOffsets), "0 1 2")
        << "limits.answer";
}

TEST_F(Fetch, ReportsErrorsPerEntry) {
    for (int i = 0; i < 3; ++i) {
        push("q", "Default", 1);
    }
    sql.query("update queen.log_partitions set log_start = 1 where id = $1", {partition_id()});
    sql.query(
        "update queen.log_segments set blob = 'x' where partition_id = $1 and base_offset = 2",
        {partition_id()});
    const auto response =
        post("fetch", R"({"entries":[{"queue":"none","offset":0},{"queue":"q","offset":0},)"
                      R"({"queue":"q","offset":4},{"queue":"q","offset":1}]})");
    EXPECT_EQ(pick(response, "$.entries[*].error"),
              "UNKNOWN_TOPIC_OR_PARTITION OFFSET_OUT_OF_RANGE OFFSET_OUT_OF_RANGE CORRUPT_MESSAGE");
    EXPECT_EQ(pick(response, kOffsets), "1");
}

TEST_F(Fetch, APushWakesEveryWaitingFetch) {
    push("q", "Default", 1);
    push("q", "other", 1);
    push("r", "Default", 1);
    std::vector<HttpClient> readers;
    for (const std::string second : {R"(,{"queue":"r","offset":1})",
                                     R"(,{"queue":"q","partition":"other","offset":1})", "", ""}) {
        readers.emplace_back(port()).start(
            "POST", "/api/v1/fetch",
            R"({"maxWaitMs":30000,"entries":[{"queue":"q","offset":1})" + second + "]}", headers());
    }
    await_recorded("sum(parked_seconds) > 0.5");
    push("q", "Default", 1);
    for (HttpClient& reader : readers) {
        EXPECT_EQ(pick(reader.read(), kOffsets), "1");
    }
}

TEST_F(Fetch, ReturnsLessThanMinBytesAfterTheWait) {
    push("q", "Default", 1);
    EXPECT_EQ(pick(post("fetch",
                        R"({"maxWaitMs":20,"minBytes":9999,"entries":[{"queue":"q","offset":0}]})"),
                   kOffsets),
              "0");
}

TEST_F(Fetch, ChangedPartitionsArePagedAndFilteredByTime) {
    for (const char* partition : {"c", "a", "b"}) {
        push("q", partition, 2);
    }
    const auto first = changed(R"("limit":2)");
    EXPECT_EQ(pick(first, kPartitions, "name lastOffset logStart"), "a 1 0 b 1 0");
    EXPECT_EQ(pick(first, "$.entries[0].partitions[0].id"),
              sql.one("select id from queen._find_partition($1, 'q', 'a')", {tenant}));
    const auto second = changed("\"after\":" + json::quoted(pick(first, "$.entries[0].next")));
    EXPECT_EQ(pick(second, "$.entries[0]", "partitions.0.name next"), "c null");

    const auto since = "\"since\":" + json::quoted(sql.one("select queen._iso(now())"));
    push("q", "b", 1);
    EXPECT_EQ(pick(changed(since), kPartitions, "name lastOffset"), "b 2");
    EXPECT_EQ(pick(changed(R"("after":"00")"), "$.entries[0].error"), "BAD_CURSOR");
    EXPECT_EQ(pick(changed(R"("queue":"none")"), "$.entries[0].error"),
              "UNKNOWN_TOPIC_OR_PARTITION");
}

TEST_F(Fetch, SafeTimeCoversAWriteThatCommitsLate) {
    push("q", "Default", 1);
    SqlSession writer(conninfo());
    writer.script("begin");
    writer.query("update queen.log_partitions set last_write_at = clock_timestamp() where id = $1",
                 {partition_id()});
    const auto during = changed(R"("limit":1)");
    writer.script("commit");
    EXPECT_EQ(pick(during, "$.safeTimeDegraded"), "false");
    EXPECT_EQ(
        pick(changed("\"since\":" + json::quoted(pick(during, "$.safeTime"))), kPartitions, "name"),
        "Default");
}

TEST_F(Fetch, PositionsAreTheNextOffsetsToRead) {
    push("q", "Default", 3);
    push("r", "Default", 1);
    ASSERT_EQ(pop("q", "consumerGroup=g&batch=2&autoAck=true").size(), 2u);
    const std::string path = "consumer-groups/positions";
    EXPECT_EQ(
        pick(post(path, R"({"consumerGroup":"g"})"), "$.entries[*]", "queue partition offset"),
        "q Default 2");
    EXPECT_EQ(pick(post(path, R"({"consumerGroup":"g","entries":[{"queue":"r"},{"queue":"q"}]})"),
                   "$.entries[*].offset"),
              "null 2");
    EXPECT_EQ(pick(post(path, R"({"consumerGroup":"g","entries":[]})"), "$.entries"), "[]");
}

TEST_F(Fetch, RejectsInvalidBodies) {
    expect_error(post("fetch", "{}"), 400, "entries is required");
    for (const std::string offset : {"-1", "1.5", "null", "\"1\"", "99999999999999999999"}) {
        expect_error(fetch("\"offset\":" + offset), 400, "entries[0]: offset");
    }
    expect_error(changed(R"("since":"soon")"), 400, "since");
    expect_error(post("consumer-groups/positions", "{}"), 400, "consumerGroup is required");
    std::string body = R"({"entries":[{"queue":"q"})";
    for (int i = 1; i < 1'024; ++i) {
        body += R"(,{"queue":"q"})";
    }
    EXPECT_EQ(post("partitions/changed", body + "]}").status, 200);
    expect_error(post("partitions/changed", body + R"(,{"queue":"q"}]})"), 400, "too many entries");
}

} // namespace
} // namespace queen::test
