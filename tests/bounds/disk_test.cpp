// A broker whose database is on a 250 MiB volume.
#include "app/embedded/data_directory.hpp"
#include "app/embedded/socket_folder.hpp"
#include "bounds/support.hpp"
#include "harness/broker_process.hpp"
#include "harness/small_disk.hpp"
#include "harness/sql_session.hpp"
#include "support/paths.hpp"
#include "support/postgres.hpp"

#include <gmock/gmock.h>

#include <filesystem>
#include <fstream>

namespace queen::test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
using testing::Not;

constexpr std::string_view kFullLine = "the database's disk is almost full; new data is rejected";
constexpr std::string_view kRoomLine = "the database's disk has room again";

class SmallVolume : public testing::Test {
protected:
    void SetUp() override {
        if (!disk_.mounted()) {
            GTEST_SKIP() << "this process may not mount a tmpfs";
        }
    }
    void start(const std::string& config = "database: {sessions: 6}") {
        broker_.emplace(BrokerOptions{.config = config, .data_directory = data_});
        api_.emplace(broker_->port());
    }
    HttpResponse push(const std::string& queue) {
        return api_->push(queue, {{"p", "m" + std::to_string(++ids_), payload_}});
    }
    /// Returns the number of messages that were stored, at most `most`.
    int push_until_rejected(const std::string& queue, int most = 1000) {
        int stored = 0;
        while (stored < most && push(queue).status == 201) {
            ++stored;
        }
        return stored;
    }
    HttpResponse post(const std::string& route, const std::string& body) {
        return api_->http.post(route.starts_with('/') ? route : "/api/v1/" + route, body);
    }
    SqlSession connect() const {
        const auto server = app::read_postmaster_file(data_ + "/postgres").value();
        return SqlSession(app::embedded_conninfo(server.socket_folder));
    }
    std::string server_log() const {
        std::ostringstream text;
        text << std::ifstream(data_ + "/postgres.log").rdbuf();
        return text.str();
    }
    void expect_not_ready() {
        const auto ready = api_->http.get("/health/ready");
        EXPECT_EQ(ready.status, 503);
        EXPECT_THAT(ready.body, HasSubstr(R"("reason":"disk_full")"));
        EXPECT_EQ(metric(*api_, "queen_db_disk_full"), 1);
    }
    static void expect_rejected(const HttpResponse& response) {
        EXPECT_EQ(response.status, 503) << response.body;
        EXPECT_EQ(response.header("Retry-After"), "1") << response.body;
        EXPECT_THAT(response.body, HasSubstr("disk is almost full"));
    }

    TempDirectory directory_;
    SmallDisk disk_{directory_.path() + "/disk", 250 * kMiB};
    const std::string data_ = disk_.path() + "/data";
    const std::string payload_ = random_payload(kMiB);
    int ids_ = 0;
    std::optional<BrokerProcess> broker_;
    std::optional<Api> api_;
};

TEST_F(SmallVolume, EveryWayOfAddingDataIsRejectedWhileConsumingAndDeletingWork) {
    start();
    const std::string timer = R"({"op":"schedule","queue":"later","timerKey":"k",)"
                              R"("delayMs":86400000,"txn":"t","payload":"MQ=="})";
    const std::string put = R"({"op":"put","ns":"n","key":"k","value":1,"forever":true})";
    ASSERT_EQ(post("timers", "[" + timer + "]").status, 200);
    ASSERT_EQ(post("kv", "[" + put + "]").status, 200);
    ASSERT_EQ(api_->push_ids("small", "p", {"a", "b", "c"}).status, 201);
    const auto query =
        post("/streams/v1/queries", R"({"name":"s","source_queue":"small","config_hash":"h"})");
    const auto query_id = json::Document::parse(query.body).value();

    const int stored = push_until_rejected("big");
    EXPECT_GT(stored, 50) << "a message takes 0.75 MiB";
    ASSERT_LT(stored, 1000);
    expect_not_ready();
    EXPECT_EQ(api_->http.get("/health").status, 200) << "consumers can still use the broker";
    EXPECT_NEAR(metric(*api_, "queen_db_disk_reserve_bytes") / kMiB, 83, 1);

    const auto messages = api_->pop("small", "batch=3").messages;
    ASSERT_EQ(messages.size(), 3U);
    const std::string partition = json::quoted(messages[0].partition_id);
    EXPECT_EQ(api_->ack(messages[0], "dlq"), "true");
    const auto rest = api_->pop("small", "batch=3&wait=true&timeout=20000").messages;
    ASSERT_EQ(rest.size(), 2U);

    expect_rejected(api_->push_ids("small", "p", {"d"}));
    expect_rejected(post(
        "transaction", R"({"operations":[{"type":"push","items":[{"queue":"q","payload":1}]}]})"));
    expect_rejected(post("transaction", R"({"operations":[],"timers":[)" + timer + "]}"));
    expect_rejected(post("transaction", R"({"operations":[],"kv":[)" + put + "]}"));
    expect_rejected(post("timers", "[" + timer + "]"));
    expect_rejected(post("kv", "[" + put + "]"));
    expect_rejected(post("kv", R"([{"op":"incr","ns":"n","key":"i","delta":1,"forever":true}])"));
    expect_rejected(
        post("traces", R"({"transactionId":"a","data":{},"partitionId":)" + partition + "}"));
    expect_rejected(post("messages/" + messages[0].partition_id + "/a/retry", "{}"));
    expect_rejected(
        post("/streams/v1/cycle", R"({"consumer_group":"g","query_id":)" +
                                      json::quoted(query_id.root()["query_id"].string()) +
                                      R"(,"partition_id":)" + partition +
                                      R"(,"state_ops":[{"type":"upsert","key":"k","value":1}]})"));
    EXPECT_GE(metric(*api_, "queen_db_disk_rejected_total"), 11);

    EXPECT_THAT(post("transaction", R"({"operations":[{"type":"ack","transactionId":"b",)"
                                    R"("partitionId":)" +
                                        partition + R"(,"leaseId":)" +
                                        json::quoted(rest[0].lease_id) + "}]}")
                    .body,
                HasSubstr(R"("success":true)"));
    EXPECT_EQ(api_->ack(rest[1]), "true");
    EXPECT_EQ(api_->http.request("DELETE", "/api/v1/timers/later/k").status, 200);
    EXPECT_EQ(api_->http.request("DELETE", "/api/v1/kv/n/k").status, 200);
    EXPECT_EQ(
        post("locks", R"({"operations":[{"op":"acquire","name":"l","ttlSeconds":9}]})").status,
        200);
    EXPECT_EQ(api_->ack_all(api_->pop("big", "batch=2&consumerGroup=g").messages, "g").status, 200);

    ASSERT_EQ(post("system/maintenance", R"({"enabled":true})").status, 200);
    EXPECT_EQ(push("big").status, 429) << "the spool shares the volume";
    ASSERT_EQ(post("system/maintenance", R"({"enabled":false})").status, 200);

    EXPECT_EQ(api_->remove("big").status, 200);
    ASSERT_TRUE(broker_->printed(kRoomLine, 60s)) << broker_->output();
    EXPECT_EQ(push("big").status, 201);
    EXPECT_EQ(api_->http.get("/health/ready").status, 200);
    EXPECT_EQ(occurrences(broker_->output(), kFullLine), 1U) << broker_->output();
    EXPECT_THAT(server_log(), Not(HasSubstr("No space left")));
}

// The newest messages are at the end of the table, so the file system gets nothing back.
TEST_F(SmallVolume, PushesReuseTheSpaceThatRetentionFrees) {
    start("database: {sessions: 6}\nmaintenance: {retention_interval: 1s}");
    ASSERT_EQ(push_until_rejected("old", 60), 60);
    ASSERT_GT(push_until_rejected("new"), 0);
    expect_not_ready();
    ASSERT_EQ(api_->configure("old", R"({"retentionEnabled":true,"retentionSeconds":1})").status,
              200);
    // On a slow machine, the broker pauses for up to a minute between two rounds of vacuuming.
    ASSERT_TRUE(broker_->printed(kRoomLine, 180s)) << broker_->output();
    int missing = 20; // a burst of WAL can cross the reserve again for a moment
    EXPECT_TRUE(eventually([&] { return (missing -= push_until_rejected("new", missing)) == 0; }));
    EXPECT_LT(push_until_rejected("new"), 100);
    EXPECT_THAT(server_log(), Not(HasSubstr("No space left")));
}

TEST_F(SmallVolume, NoPooledConnectionKeepsARemovedWalSegmentOpen) {
    start("database: {sessions: 6, disk_reserve: 240MiB}");
    expect_not_ready();
    SqlSession sql = connect();
    for (int round = 0; round < 2; ++round) {
        ASSERT_EQ(api_->http.get("/api/v1/resources/queues").status, 200);
        const std::string before = sql.one("select clock_timestamp()");
        sql.script("select pg_logical_emit_message(false, 'p', 'x'), pg_switch_wal()");
        sql.script("checkpoint");
        sql.wait_for("not exists (select from pg_stat_activity where application_name = 'queend' "
                     "and backend_start < $1::timestamptz)",
                     {before});
    }
}

TEST_F(SmallVolume, ABrokerRestartsAndServesConsumersAfterAnotherFileFilledTheVolume) {
    start();
    ASSERT_EQ(push_until_rejected("q", 3), 3);
    // The stopped broker cannot shrink the ballast before PostgreSQL needs the space.
    broker_->kill9();
    broker_.reset();
    disk_.fill();
    start();
    EXPECT_TRUE(broker_->printed(kFullLine, 60s));
    expect_not_ready();
    expect_rejected(push("q"));
    const auto messages = api_->pop("q", "batch=3&consumerGroup=g").messages;
    EXPECT_EQ(messages.size(), 3U);
    EXPECT_EQ(api_->ack_all(messages, "g").status, 200);
    EXPECT_EQ(api_->remove("q").status, 200);

    disk_.free_space();
    ASSERT_TRUE(broker_->printed(kRoomLine, 60s));
    EXPECT_EQ(push("q").status, 201);
}

TEST_F(SmallVolume, TheServerRecoversWhenItCannotExtendTheWal) {
    start();
    ASSERT_EQ(api_->push_ids("q", "p", {"a"}).status, 201);
    // A new cluster's ballast holds the space of the second segment, until the broker has seen that
    // segment. If that space came free later, the server could recover without the broker.
    ASSERT_TRUE(
        eventually([&] { return std::filesystem::file_size(data_ + "/ballast") == 32 * kMiB; }));
    // The slot keeps every segment, so the server will have to create one.
    SqlSession sql = connect();
    sql.script("select pg_create_physical_replication_slot('s', true, true)");
    disk_.fill();
    expect_not_ready();
    EXPECT_TRUE(broker_->printed(kFullLine, 60s));
    EXPECT_EQ(push("q").status, 503);
    // Until the broker shrinks the ballast, a checkpoint can crash the server first.
    ASSERT_TRUE(eventually([&] { return std::filesystem::space(disk_.path()).free > 0; }));

    EXPECT_THROW(sql.script("select pg_logical_emit_message(true, 'p', repeat('x', 1000)) "
                            "from generate_series(1, 50000)"),
                 SqlError);
    ASSERT_TRUE(broker_->printed("exited unexpectedly", 60s)) << server_log();
    EXPECT_EQ(api_->pop("q", "wait=true&timeout=25000").messages.size(), 1U) << server_log();
}

TEST_F(SmallVolume, CompactReturnsTheSpaceOfDeletedQueues) {
    start();
    for (const char* queue : {"first", "kept", "last"}) {
        ASSERT_EQ(push_until_rejected(queue, 8), 8);
    }
    api_->remove("first");
    api_->remove("last");
    const auto compact = [&](std::vector<std::string> arguments) {
        arguments.insert(arguments.begin(),
                         {build_path("bin/queenctl"), "compact", "--data", data_});
        const auto finished = app::run({.arguments = std::move(arguments)}).value();
        EXPECT_TRUE(finished.succeeded()) << finished.output;
        EXPECT_THAT(finished.output, HasSubstr("queen.log_segments"));
        return connect().integer("select pg_total_relation_size('queen.log_segments') >> 20");
    };
    EXPECT_EQ(compact({}), 12) << "each queue had 6 MiB, and only the last can be cut off";
    EXPECT_EQ(compact({"--full"}), 6);
    EXPECT_EQ(api_->pop("kept", "batch=100").messages.size(), 8U);
}

TEST(ExternalDatabase, AFullDiskMakesTheBrokerNotReady) {
    const TempDirectory data;
    auto& server = TestPostgres::shared();
    const std::string database = server.create_database();
    BrokerProcess broker({.config = "database: " + json::quoted(server.conninfo(database)),
                          .data_directory = data.path()});
    server.execute(database, R"sql(
        create function full_disk() returns trigger language plpgsql as
        $$ begin raise disk_full using message = 'could not extend file'; end $$;
        create trigger full_disk before insert on queen.log_segments execute function full_disk())sql");
    Api api(broker.port());
    EXPECT_EQ(api.http.get("/health/ready").status, 200);
    EXPECT_EQ(api.push_ids("q", "p", {"a"}).status, 503);
    EXPECT_THAT(api.http.get("/health/ready").body, HasSubstr("disk_full"));
    EXPECT_TRUE(
        broker.printed(R"(the database's disk is full error="could not extend file")", 60s));
}

} // namespace
} // namespace queen::test
