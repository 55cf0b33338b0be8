// The work of a read or a push does not depend on how much is stored or how it was pushed.
#include "harness/api.hpp"
#include "harness/broker_process.hpp"
#include "harness/eventually.hpp"
#include "harness/sql_session.hpp"
#include "model/frame.hpp"
#include "model/hash.hpp"
#include "model/segment.hpp"
#include "support/append_call.hpp"
#include "support/exposition.hpp"
#include "support/postgres.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace queen::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

const std::string kPayload = json::quoted(std::string(250, 'x'));

std::string id_at(std::int64_t offset) {
    return "t" + std::to_string(offset);
}

/// The tests share one broker with the smallest dedup cache, and each has its own queue.
class DataCost : public testing::Test {
protected:
    static constexpr int kMessages = 3'000;

    static const std::string& conninfo() {
        static const auto kUrl =
            TestPostgres::shared().conninfo(TestPostgres::shared().create_installed_database());
        return kUrl;
    }
    static std::uint16_t port() {
        static const TempDirectory kDirectory;
        static BrokerProcess broker(
            {.config =
                 "database: {url: \"" + conninfo() + "\", sessions: 4}\n" +
                 "dedup: {cache_size: 1MiB}\npop: {backoff_initial: 500ms, backoff_max: 500ms}\n",
             .data_directory = kDirectory.path() + "/data"});
        return broker.port();
    }

    /// The items of a push, with the ids from `first` on. A negative `first` leaves the ids out.
    std::string items(int first, int count) const {
        std::string text;
        for (int i = 0; i < count; ++i) {
            text += (i == 0 ? "[{" : ",{") +
                    (first < 0 ? "" : R"("transactionId":")" + id_at(first + i) + "\",") +
                    R"("queue":")" + queue + R"(","payload":)" + kPayload + "}";
        }
        return text + "]";
    }
    HttpResponse push(int first, int count) {
        return api.http.post("/api/v1/push", R"({"items":)" + items(first, count) + "}");
    }
    /// Stores messages in one segment, as schema 4 did with a push of any size.
    void store_one_segment(int count) {
        std::string frames, hashes;
        for (int i = 0; i < count; ++i) {
            const auto id = id_at(i);
            ASSERT_TRUE(append_frame(frames, {.transaction_id = id, .payload = kPayload}));
            hashes += hash_transaction_id(id).view();
        }
        sql.query("select " + append_call("$1", "'Default'", "$2", "$3"),
                  {queue, "\\x" + to_hex(hashes), "\\x" + to_hex(compress_segment(frames))});
    }

    std::string partition_id() {
        return sql.one("select p.id from queen.log_partitions p join queen.queues q on q.id = "
                       "p.queue_id where q.name = $1",
                       {queue});
    }
    /// Every reader receives whole segments, so their size bounds the bytes of a small read.
    void await_small_segments() {
        sql.wait_for("max(queen._uncompressed_size(blob)) <= $2 from queen.log_segments where "
                     "partition_id = $1",
                     {partition_id(), kSegmentBytes});
        EXPECT_TRUE(sql.yes(R"(
            select (p.segment_count, p.stored_bytes) = (count(*), sum(octet_length(s.blob)))
                   and sum(octet_length(s.hashes)) = 16 * (p.last_offset + 1)
            from queen.log_partitions p join queen.log_segments s on s.partition_id = p.id
            where p.id = $1 group by p.segment_count, p.stored_bytes, p.last_offset)",
                            {partition_id()}));
    }
    void expect_all_messages_in_order() {
        std::int64_t offset = 0;
        while (offset < kMessages) {
            const auto popped = api.pop(queue, "consumerGroup=all&batch=130&autoAck=true");
            ASSERT_EQ(popped.status, 200) << popped.body;
            for (const auto& message : popped.messages) {
                ASSERT_EQ(message.offset, offset);
                ASSERT_EQ(message.transaction_id, id_at(offset++));
                ASSERT_EQ(message.data, kPayload);
            }
        }
        EXPECT_THAT(push(kMessages - 1, 1).body, HasSubstr(R"("offset":2999)")) << "a duplicate";
    }

    std::int64_t metric(const std::string& series) {
        const auto page = parse_exposition(api.http.get("/metrics/prometheus").body);
        const auto found = page.by_series.find(series);
        return found == page.by_series.end() ? 0 : static_cast<std::int64_t>(found->second);
    }
    std::int64_t statements(const std::string& name) {
        return metric("queen_store_statements_total{statement=\"" + name + "\"}");
    }
    std::int64_t indexed() {
        return sql.integer("select coalesce(sum(upper(offsets) - lower(offsets)), 0) from "
                           "queen.log_dedup_runs where partition_id = $1",
                           {partition_id()});
    }

    const std::string queue = testing::UnitTest::GetInstance()->current_test_info()->name();
    Api api{port()};
    SqlSession sql{conninfo()};
};

TEST_F(DataCost, ALargePushIsStoredInSmallSegments) {
    ASSERT_EQ(push(0, kMessages).status, 201);
    await_small_segments();
    expect_all_messages_in_order();
}

TEST_F(DataCost, ALargeTransactionIsStoredInSmallSegments) {
    const auto response =
        api.http.post("/api/v1/transaction",
                      R"({"operations":[{"type":"push","items":)" + items(0, kMessages) + "}]}");
    ASSERT_THAT(response.body, HasSubstr(R"("success":true)"));
    await_small_segments();
    expect_all_messages_in_order();
}

TEST_F(DataCost, ALargeStoredSegmentIsReadByEveryRouteAndStaysAsItIs) {
    store_one_segment(kMessages);
    const auto fetch = R"({"entries":[{"queue":")" + queue + R"(","offset":1500,"maxBytes":1}]})";
    EXPECT_THAT(api.http.post("/api/v1/fetch", fetch).body, HasSubstr("t1500"));
    EXPECT_THAT(api.http.get("/api/v1/messages?limit=1&queue=" + queue).body, HasSubstr("t2999"));
    EXPECT_EQ(api.http.get("/api/v1/messages/" + partition_id() + "/t7").status, 200);
    ASSERT_EQ(api.pop(queue, "batch=500&autoAck=true").messages.size(), 500U);
    EXPECT_EQ(api.ack(api.pop(queue, "batch=1").messages.at(0), "dlq"), "true");
    EXPECT_THAT(api.pop(queue, "batch=1").ids(), ElementsAre("t501"));
    expect_all_messages_in_order();
    EXPECT_EQ(sql.integer("select count(*) from queen.log_segments where partition_id = $1",
                          {partition_id()}),
              1);
}

TEST_F(DataCost, GeneratedIdsAreNeitherCachedNorComparedButAClientCanRepeatOne) {
    store_one_segment(kMessages);
    const auto cached = metric("queen_dedup_hashes");
    const auto appends = statements("push_multi");
    const auto id = column(push(-1, 100), "transaction_id").at(0);
    push(-1, 100);
    EXPECT_EQ(metric("queen_dedup_hashes"), cached);
    EXPECT_EQ(statements("push_multi"), appends + 2);
    EXPECT_THAT(column(api.push_ids(queue, "Default", {id}), "status"), ElementsAre("duplicate"));
    EXPECT_EQ(indexed(), 0);
}

TEST_F(DataCost, WhatDoesNotFitInTheDedupCacheIsIndexed) {
    constexpr int kIds = 80'000;
    store_one_segment(kIds);
    ASSERT_THAT(column(push(kIds, 1), "status"), ElementsAre("queued"));
    const auto before = indexed();
    EXPECT_GT(before, 10'000);
    EXPECT_LT(before, 40'000) << "the cache holds the rest";

    const auto appends = statements("push_multi");
    for (int i = 0; i < 10; ++i) {
        ASSERT_EQ(push(kIds + 1 + 100 * i, 100).status, 201);
    }
    EXPECT_EQ(statements("push_multi"), appends + 10);
    EXPECT_LE(indexed(), before + 1'001);
    EXPECT_LE(metric("queen_dedup_bytes"), (1 << 20) * 9 / 8);
    for (const auto old : {0, static_cast<int>(before), static_cast<int>(before) + 950, kIds}) {
        EXPECT_THAT(column(push(old, 100), "status"), testing::Each("duplicate")) << old;
    }
}

TEST_F(DataCost, WaitingFetchesShareTheirPollsAndReadOnlyWhenThereIsMore) {
    constexpr int kFetches = 200;
    push(0, 1);
    const auto reads = statements("fetch");
    std::vector<HttpClient> readers;
    for (int i = 0; i < kFetches; ++i) {
        readers.emplace_back(port()).start("POST", "/api/v1/fetch",
                                           R"({"maxWaitMs":30000,"entries":[{"queue":")" + queue +
                                               R"(","offset":1}]})");
    }
    const std::string kPolls = R"(queen_wakes_total{cause="floor"})";
    const auto shared = statements("fetch_bounds");
    const auto first_poll = metric(kPolls);
    const auto polled = [&] {
        return metric(kPolls) >= first_poll + 2 * kFetches &&
               statements("fetch") >= reads + kFetches;
    };
    ASSERT_TRUE(eventually(polled, std::chrono::seconds(25)));
    EXPECT_EQ(statements("fetch"), reads + kFetches);
    const auto sent = statements("fetch_bounds") - shared;
    EXPECT_LT(sent, (metric(kPolls) - first_poll) / 4);

    // No broker announces this message, so only a poll can find it.
    sql.query("select " + append_call("$1", "'Default'", "decode(md5(''), 'hex')", "blob") +
                  " from queen.log_segments where partition_id = $2",
              {queue, partition_id()});
    for (auto& reader : readers) {
        EXPECT_THAT(reader.read().body, HasSubstr(R"("offset":1)"));
    }
}

} // namespace
} // namespace queen::test
