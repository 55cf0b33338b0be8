// A real broker must report every message that it drops, repeats or cannot read, and lose no other.
#include "harness/api.hpp"
#include "harness/broker_process.hpp"
#include "harness/candidate_source.hpp"
#include "harness/sql_session.hpp"
#include "support/exposition.hpp"
#include "support/postgres.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace queen::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::UnorderedElementsAre;

constexpr std::chrono::seconds kLogDeadline{30};
constexpr const char* kNoDlq =
    R"({"retryLimit":0,"deadLetterQueue":false,"dlqAfterMaxRetries":false})";

std::string ack_item(const Message& message, const std::string& status) {
    return R"({"type":"ack","transactionId":)" + json::quoted(message.transaction_id) +
           R"(,"partitionId":)" + json::quoted(message.partition_id) + R"(,"leaseId":)" +
           json::quoted(message.lease_id) + R"(,"status":)" + json::quoted(status) + "}";
}

class SafetyTest : public testing::Test {
protected:
    /// The values that a JSON path selects, as a JSON array.
    std::string select(const std::string& body, const std::string& path) {
        return sql.one("select jsonb_path_query_array($1::jsonb, $2::jsonpath)", {body, path});
    }

    /// Acks the messages in one request and returns the array of results.
    std::string ack(bool transaction, const std::vector<Message>& messages,
                    const std::vector<std::string>& statuses) {
        std::string items;
        for (std::size_t i = 0; i < statuses.size(); ++i) {
            items += (i > 0 ? "," : "") + ack_item(messages.at(i), statuses[i]);
        }
        if (transaction) {
            return select(
                api.http.post("/api/v1/transaction", R"({"operations":[)" + items + "]}").body,
                "$.results[*]");
        }
        return api.http.post("/api/v1/ack/batch", R"({"acknowledgments":[)" + items + "]}").body;
    }

    Popped pop(const std::string& target) {
        return Api::read_pop(api.http.get("/api/v1/pop" + target));
    }

    /// Stores three segments in q/p and one in q/other, and flips a payload bit in the middle one.
    void store_with_damage() {
        api.push_ids("q", "p", {"before"});
        api.push("q", {{"p", "bad1", R"("XYZW")"}, {"p", "bad2", "2"}});
        api.push_ids("q", "p", {"after"});
        api.push_ids("q", "other", {"other"});
        ASSERT_EQ(sql.query("update queen.log_segments set blob = overlay(blob placing 'Y' from "
                            "position('XYZW' in blob)) where position('XYZW' in blob) > 0 "
                            "returning base_offset")
                      .column(0),
                  "1");
    }

    std::string conninfo =
        TestPostgres::shared().conninfo(TestPostgres::shared().create_installed_database());
    TempDirectory directory;
    BrokerProcess broker{{.config = "database: {url: \"" + conninfo +
                                    "\", sessions: 6}\nlimits: {answer: 1MiB}\n" +
                                    serving(source_under_test()),
                          .data_directory = directory.path() + "/data"}};
    Api api{broker.port()};
    SqlSession sql{conninfo};
};

TEST_F(SafetyTest, ACompletedItemBehindANackReportsItsRedelivery) {
    for (const bool transaction : {false, true}) {
        const std::string queue = transaction ? "transaction" : "batch";
        api.push_ids(queue, "first", {"x"});
        auto messages = api.pop(queue).messages;
        api.push_ids(queue, "p", {"a", "b", "c"});
        const auto batch = api.pop(queue).messages;
        messages.insert(messages.end(), batch.begin(), batch.end());
        const auto results =
            ack(transaction, messages, {"completed", "completed", "failed", "completed"});
        EXPECT_EQ(select(results, "$[*].redelivery"), "[true]");
        EXPECT_EQ(select(results, "$[3].redelivery"), "[true]");
        EXPECT_THAT(results, Not(HasSubstr("dropped")));
        EXPECT_THAT(api.pop(queue).ids(), ElementsAre("b", "c"));
    }
}

TEST_F(SafetyTest, DroppedMessagesAreReportedAndNotCountedAsCompleted) {
    ASSERT_EQ(api.configure("q", kNoDlq).status, 200);
    for (const bool transaction : {false, true}) {
        api.push_ids("q", transaction ? "transaction" : "batch", {"a", "b", "c"});
        const auto results =
            ack(transaction, api.pop("q").messages, {"completed", "failed", "completed"});
        EXPECT_EQ(select(results, "$[*].dropped"), "[true]");
        EXPECT_EQ(select(results, "$[1].dropped"), "[true]");
        EXPECT_THAT(results, Not(HasSubstr("redelivery")));
    }
    api.push_ids("q", "single", {"a"});
    const auto single = api.pop("q").messages.at(0);
    EXPECT_THAT(api.http.post("/api/v1/ack", ack_item(single, "failed")).body,
                HasSubstr(R"("dropped":true)"));

    EXPECT_EQ(parse_exposition(api.http.get("/metrics/prometheus").body)
                  .by_series.at("queen_process_ack_dropped_total"),
              3);
    sql.query("select queen.refresh_stats_step_v1(null, 10)");
    for (const auto& [route, path] :
         std::map<std::string, std::string>{{"queues/q", "$.totals"},
                                            {"queues", "$.queues.messages"},
                                            {"queues?stats=cached", "$.queues.messages"},
                                            {"overview", "$.messages"},
                                            {"overview?stats=cached", "$.messages"}}) {
        const auto body = api.http.get("/api/v1/resources/" + route).body;
        EXPECT_EQ(select(body, path + ".dropped"), "[3]") << route;
        EXPECT_EQ(select(body, path + ".completed"), "[4]") << route;
    }

    sql.query("select queen.log_retention_step_v1($1, 'infinity', null, 10)",
              {single.partition_id});
    EXPECT_EQ(sql.integer("select count(*) from queen.log_dropped"), 2);
    api.remove("q");
    EXPECT_EQ(sql.integer("select count(*) from queen.log_dropped"), 0);
}

TEST_F(SafetyTest, TheCommandInTheErrorSkipsOnlyTheDamagedSegment) {
    store_with_damage();
    const auto first = api.pop("q", "partitions=2");
    ASSERT_THAT(first.ids(), UnorderedElementsAre("before", "other"));
    const auto error = sql.one("select $1::jsonb #>> '{errors,0,detail}'", {first.body});
    ASSERT_THAT(error, HasSubstr(R"(offsets 1 to 2 of queue "q", partition "p")"));
    const auto skip = error.substr(error.find("SELECT"));
    EXPECT_TRUE(broker.printed(skip, kLogDeadline));
    EXPECT_EQ(sql.integer(skip), 0) << "a message before the segment is not acknowledged yet";
    ack(false, first.messages, {"completed", "completed"});

    sql.query("update queen.log_consumers set lease_expires_at = 'epoch' where batch_end >= 0");
    const auto blocked = pop("/queue/q/partition/p");
    EXPECT_EQ(blocked.status, 500);
    EXPECT_EQ(sql.one("select $1::jsonb ->> 'detail'", {blocked.body}), error);
    api.push_ids("q", "other", {"later"});
    EXPECT_THAT(api.pop("q").ids(), ElementsAre("later"));

    EXPECT_EQ(sql.integer(skip), 1);
    EXPECT_EQ(sql.integer(skip), 0);
    EXPECT_THAT(pop("/queue/q/partition/p").ids(), ElementsAre("after"));
    EXPECT_EQ(select(api.http.get("/api/v1/resources/queues/q").body, "$.totals.dropped"), "[2]");
}

TEST_F(SafetyTest, AutoAckDeliversEverythingAroundADamagedSegment) {
    store_with_damage();
    const auto popped = api.pop("q", "partitions=2&autoAck=true");
    EXPECT_THAT(popped.ids(), UnorderedElementsAre("before", "after", "other"));
    EXPECT_THAT(select(popped.body, "$.errors.detail"), HasSubstr("offsets 1 to 2"));
}

TEST_F(SafetyTest, NoFlippedBitChangesADeliveredMessage) {
    api.push("q", {{"p", "t", R"({"amount":1234})"}});
    const auto bytes = sql.integer("select octet_length(blob) from queen.log_segments");
    const std::string flip =
        "update queen.log_segments set blob = set_bit(blob, $1, 1 - get_bit(blob, $1))";
    ASSERT_GT(bytes, 0);
    for (std::int64_t byte = 0; byte < bytes; ++byte) {
        sql.query(flip, {byte * 8});
        const auto popped =
            pop("/queue/q/partition/p?subscriptionMode=all&consumerGroup=g" + std::to_string(byte));
        EXPECT_EQ(popped.status, 500) << byte;
        EXPECT_THAT(popped.body, HasSubstr("skip_segment_v1")) << byte;
        sql.query(flip, {byte * 8});
    }
}

TEST_F(SafetyTest, TheResponseLimitBoundsOnePartitionByUncompressedBytes) {
    const auto payload = json::quoted(std::string(400'000, 'x'));
    for (const char* id : {"a", "b", "c"}) {
        api.push("ns.q", {{"p", id, payload}});
    }
    api.push("ns.q", {{"p", "d", payload}, {"p", "e", payload}, {"p", "f", payload}});
    int groups = 0;
    for (const std::string target :
         {"/queue/ns.q?", "/queue/ns.q/partition/p?", "?namespace=ns&"}) {
        for (const bool auto_ack : {false, true}) {
            const auto group = "g" + std::to_string(++groups);
            const auto request = target + "subscriptionMode=all&consumerGroup=" + group +
                                 (auto_ack ? "&autoAck=true" : "");
            std::string ids;
            while (ids.size() < 6) {
                const auto popped = pop(request);
                ASSERT_EQ(popped.status, 200) << request << " after " << ids;
                EXPECT_LE(popped.body.size(), 1U << 20) << request;
                for (const auto& id : popped.ids()) {
                    ids += id;
                }
                if (!auto_ack) {
                    api.ack_all(popped.messages, group);
                }
            }
            EXPECT_EQ(ids, "abcdef") << request;
        }
    }
}

TEST_F(SafetyTest, ANewGroupMissesNothingAfterPoppingAMissingPartition) {
    api.push_ids("existing", "other", {"old"});
    for (const std::string queue : {"existing", "missing"}) {
        const auto request =
            "/queue/" + queue + "/partition/p?consumerGroup=g&subscriptionMode=new";
        EXPECT_EQ(pop(request).status, 204);
        api.push_ids(queue, "p", {"new"});
        EXPECT_THAT(pop(request).ids(), ElementsAre("new")) << queue;
    }
}

TEST_F(SafetyTest, ANewGroupMissesNothingAfterPoppingDuringMaintenance) {
    api.push_ids("existing.q", "p", {"old"});
    for (const std::string ns : {"existing", "missing"}) {
        const std::array requests{"?namespace=" + ns + "&consumerGroup=a",
                                  "/queue/" + ns + ".q?consumerGroup=b",
                                  "/queue/" + ns + ".q/partition/p?consumerGroup=c"};
        ASSERT_EQ(api.http.post("/api/v1/system/maintenance/pop", R"({"enabled":true})").status,
                  200);
        for (const auto& request : requests) {
            EXPECT_EQ(pop(request + "&subscriptionMode=new").status, 204) << request;
        }
        api.push_ids(ns + ".q", "p", {"new"});
        api.http.post("/api/v1/system/maintenance/pop", R"({"enabled":false})");
        for (const auto& request : requests) {
            EXPECT_THAT(pop(request + "&subscriptionMode=new").ids(), ElementsAre("new"))
                << request;
        }
    }
}

TEST_F(SafetyTest, ANewGroupPopsANamespaceOfTenThousandQueues) {
    sql.script("insert into queen.queues (name, namespace, task) select 'ns.' || i, 'ns', i from "
               "generate_series(1, 10000) i; insert into queen.log_partitions (queue_id, name) "
               "select id, 'p' from queen.queues");
    api.push_ids("ns.9999", "p", {"old"});
    EXPECT_THAT(pop("?namespace=ns&consumerGroup=all&subscriptionMode=all").ids(),
                ElementsAre("old"));
    const std::string request = "?namespace=ns&consumerGroup=new&subscriptionMode=new";
    EXPECT_EQ(pop(request).status, 204);
    api.push_ids("ns.5000", "p", {"new"});
    EXPECT_THAT(pop(request).ids(), ElementsAre("new"));
}

TEST_F(SafetyTest, AFailingWaitingPopIsLogged) {
    api.push_ids("ns.q", "p", {"t"});
    sql.script("alter table queen.log_leases add constraint no_leases check (false)");
    EXPECT_EQ(pop("?namespace=ns&wait=true&timeout=100").status, 204);
    EXPECT_TRUE(broker.printed("a waiting pop could not claim", kLogDeadline));
    EXPECT_TRUE(broker.printed("no_leases", kLogDeadline));
}

} // namespace
} // namespace queen::test
