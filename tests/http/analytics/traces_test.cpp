#include "http/analytics/tenant_fixture.hpp"

namespace queen::test {
namespace {

class Traces : public TenantFixture {
protected:
    Traces() {
        push("q", "p", 2);
        messages = pop("q", "batch=2");
    }
    HttpResponse add(const std::string& members, std::size_t message = 0) {
        return post("traces", about(messages.at(message), members));
    }
    HttpResponse of_first() { return get("traces/" + messages.at(0).partition_id + "/t0"); }

    std::vector<Message> messages;
};

TEST_F(Traces, AreListedByMessageAndByName) {
    EXPECT_EQ(add(R"("data":1,"traceNames":null)").status, 201);
    add(R"("data":2,"traceNames":["a/b","c","c"],"eventType":"error","consumerGroup":"g")");
    add(R"("data":3,"traceNames":"c")", 1);
    add(R"("data":4,"traceNames":"c")", 1);

    EXPECT_EQ(
        pick(of_first(), "$.traces[*]", "data eventType consumerGroup queue partition worker"),
        "1 info __QUEUE_MODE__ q p first 2 error g q p first");
    EXPECT_EQ(pick(get("traces/by-name/a%2Fb"), "$.traces[*].names[*]"), "a/b c");
    const auto page = get("traces/by-name/c?limit=1&offset=1");
    EXPECT_EQ(pick(page, "$.traces[*].data"), "3");
    EXPECT_EQ(pick(page, "$.total"), "3");
    EXPECT_EQ(pick(get("traces/names"), "$.names[*]", "name count messageCount"), "c 3 2 a/b 1 1");
}

TEST_F(Traces, KeepTheirDataByteForByte) {
    const std::string data = R"({"z": 1.10, "a":"\u0000'é", "n":123456789012345678901234567890})";
    EXPECT_EQ(add("\"data\":" + data).status, 201);
    EXPECT_THAT(of_first().body, testing::HasSubstr(data));
}

TEST_F(Traces, InvalidRequestsStoreNothing) {
    expect_error(post("traces", R"({"data":1})"), 400,
                 "transactionId and partitionId are required");
    expect_error(add(R"("data":null)"), 400, "data is required");
    expect_error(add(R"("data":1,"traceNames":["a",2])"), 400, "traceNames[1]");
    expect_error(add(R"("data":1,"eventType":"\u0000")"), 400, "eventType");
    expect_error(add("\"data\":" + json::quoted(std::string(65'536, 'x'))), 413, "data");
    expect_error(add(R"("data":1,"partitionId":)" + json::quoted(tenant)), 404,
                 "Message not found");
    expect_error(get("traces/by-name/a%00"), 400, "name");
    EXPECT_EQ(pick(of_first(), "$.total"), "0");
}

TEST_F(Traces, ArePrunedByCountAndByAge) {
    for (const std::string data : {"1", "2", "3", "4", "5"}) {
        add("\"data\":" + data);
    }
    sql.wait_for("not queen.traces_prune_v1(86400000, 3, 1)");
    EXPECT_EQ(pick(of_first(), "$.traces[*].data"), "3 4 5");
    sql.query(
        "update queen.traces set created_at = now() - interval '2 days' where data::text = '3'");
    sql.wait_for("not queen.traces_prune_v1(86400000, 3)");
    EXPECT_EQ(pick(of_first(), "$.traces[*].data"), "4 5");
    sql.wait_for("count(*) = 2 from queen.maintenance_leases where runs > 0 and task in "
                 "('traces_prune', 'analytics_prune')");
}

} // namespace
} // namespace queen::test
