// The database of an earlier release under brokers of this version: its schema becomes that of a
// fresh one, and its data is still what it was.
#include "harness/api.hpp"
#include "harness/broker_process.hpp"
#include "harness/eventually.hpp"
#include "harness/temp_directory.hpp"
#include "sql/upgrade/restored_dump.hpp"
#include "store/schema/installer.hpp"
#include "support/append_call.hpp"
#include "support/postgres.hpp"
#include "support/sql_files.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <fstream>
#include <functional>
#include <future>
#include <latch>
#include <map>
#include <memory>
#include <mutex>
#include <sstream>
#include <thread>

namespace queen::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::UnorderedElementsAre;

// What is in the dump.
constexpr const char* kPartitionB = "d95985f5-c35e-4cca-aabe-056ec2fe5afb"; ///< orders: b1
constexpr const char* kAuditLease = "01a22a08-e17a-7152-b5d4-0837970db95c"; ///< of b, by audit

/// Runs at the end of the scope, however that is left.
class Finally {
public:
    explicit Finally(std::function<void()> run) : run_(std::move(run)) {}
    ~Finally() { run_(); }
    Finally(const Finally&) = delete;
    Finally& operator=(const Finally&) = delete;

private:
    std::function<void()> run_;
};

class Upgrade : public RestoredDump {
protected:
    Upgrade() : RestoredDump("release_1.sql") {
        // As if its brokers had run a moment ago: the lease is open, the ids are in the window.
        sql.script(
            "update queen.log_consumers set lease_expires_at = now() + interval '1 hour' where "
            "worker_id is not null; "
            "update queen.log_segments set created_at = now() - interval '1 minute'; "
            "update queen.log_txns set created_at = now() - interval '1 minute'; "
            "update queen.log_partitions set newest_at = now() - interval '1 minute', "
            "last_write_at = now() - interval '1 minute'");
    }
};

TEST_F(Upgrade, TheDumpIsThatOfAnOlderSchema) {
    EXPECT_NE(schema(sql), fresh_schema()) << "else nothing here is tested";
}

// K35: four brokers at once, clients on the first that is ready, and no call fails.
TEST_F(Upgrade, K35FourBrokersBringItUpAtOnceWhileClientsWork) {
    constexpr std::size_t kBrokers = 4;
    TempDirectory folder;
    std::mutex mutex;
    std::vector<std::unique_ptr<BrokerProcess>> ready;
    std::atomic<bool> over{false};
    std::latch booted(kBrokers);
    std::promise<void> end; // a broker ends with the thread that started it
    const auto ended = end.get_future().share();
    std::vector<std::jthread> boots;
    for (std::size_t i = 0; i < kBrokers; ++i) {
        boots.emplace_back([&, i, ended] {
            auto broker = std::make_unique<BrokerProcess>(BrokerOptions{
                .config = "database: {url: \"" + server().conninfo(database) + "\", sessions: 4}\n",
                .data_directory = folder.path() + "/" + std::to_string(i)});
            {
                const std::lock_guard lock(mutex);
                ready.push_back(std::move(broker));
            }
            booted.count_down();
            ended.wait();
        });
    }
    const auto let_go = Finally([&] { end.set_value(); });
    std::size_t pushed = 0, consumed = 0;
    std::thread client([&] {
        std::optional<Api> api;
        const auto connect = [&] {
            const std::lock_guard lock(mutex);
            if (!ready.empty()) {
                api.emplace(ready.front()->port());
            }
            return api || over;
        };
        ASSERT_TRUE(eventually(connect, std::chrono::minutes(10)));
        for (bool last = false; api && !last;) {
            last = over; // at least once with all of them there
            const auto answer = api->push_ids("during", "p", {"d" + std::to_string(pushed)});
            ASSERT_EQ(answer.status, 201) << answer.body;
            ASSERT_THAT(column(answer, "status"), ElementsAre("queued")) << answer.body;
            ++pushed;
            const auto popped = api->pop("during", "consumerGroup=g");
            ASSERT_EQ(popped.status, 200) << popped.body;
            ASSERT_EQ(api->ack(popped.messages.at(0), "completed", "g"), "true");
            consumed += popped.messages.size();
        }
    });
    booted.wait();
    over = true;
    client.join();
    ASSERT_EQ(ready.size(), kBrokers);
    EXPECT_GT(pushed, 0u);
    EXPECT_EQ(consumed, pushed);
    EXPECT_EQ(schema(sql), fresh_schema());

    // What was there before.
    Api api(ready.back()->port());
    EXPECT_THAT(column(api.push_ids("orders", "a", {"a1", "a4", "a3"}), "status"),
                ElementsAre("duplicate", "queued", "duplicate"));
    const auto first = api.pop("orders", "consumerGroup=billing&partitions=5&batch=100");
    auto ids = first.ids();
    std::sort(ids.begin(), ids.end());
    EXPECT_THAT(ids, ElementsAre("a2", "a3", "a4", "b1")) << "its cursor stood behind a1";
    for (const auto& message : first.messages) {
        if (message.transaction_id == "a2") {
            EXPECT_EQ(message.data, R"({"n":2})");
        }
    }
    const auto audit = api.pop("orders", "consumerGroup=audit&partitions=5&batch=100");
    EXPECT_THAT(audit.ids(), ElementsAre("a1", "a2", "a3", "a4")) << "b is leased";
    Message leased;
    leased.transaction_id = "b1";
    leased.partition_id = kPartitionB;
    leased.lease_id = kAuditLease;
    EXPECT_EQ(api.ack(leased, "completed", "audit"), "true");
    EXPECT_EQ(api.pop("orders", "consumerGroup=audit&partitions=5").status, 204);
    EXPECT_THAT(api.pop("mail.send").ids(), ElementsAre("m1"));
}

// K35: a report that reads the tables all day. The boot needs them for itself for a moment; while
// it stands in line nobody behind it gets in, so it gives way after its slice and comes again.
TEST_F(Upgrade, K35ALongReadHoldsUpTheBootAndNobodyElse) {
    SqlSession reader(server().conninfo(database));
    reader.script("begin; select count(*) from queen.log_partitions, queen.log_consumers, "
                  "queen.consumer_groups_metadata");
    std::atomic<bool> finished{false};
    Result<store::InstallReport> report;
    std::thread boot([&] {
        store::Installer installer(server().conninfo(database), {.locks = {.attempts = 1000}});
        report = installer.run();
        finished = true;
    });
    SqlSession broker(server().conninfo(database));
    constexpr int kRounds = 3;
    for (int round = 0; round < kRounds; ++round) {
        sql.wait_for("exists (select from pg_locks where not granted and mode = "
                     "'AccessExclusiveLock' and relation = 'queen.log_partitions'::regclass)");
        // Behind the boot in the line, or past it: it comes to its end while the reader reads.
        EXPECT_NO_THROW(broker.query("update queen.log_partitions set last_write_at = now()"));
        EXPECT_FALSE(finished) << "the reader still holds what the boot needs";
    }
    reader.script("commit");
    boot.join();
    ASSERT_TRUE(report) << report.error().message;
    EXPECT_GE(report->retries, kRounds - 1) << "it gave way";
    EXPECT_EQ(schema(sql), fresh_schema());
}

class UpgradeFromSchema2 : public RestoredDump {
protected:
    UpgradeFromSchema2() : RestoredDump("release_2.sql") {
        // Move every timestamp as if the dump had just been taken, and keep the leases open.
        const auto age = sql.one("select now() - max(created_at) from queen.log_segments");
        sql.script(sql.one(
            "select string_agg(format('update queen.%I set %2$I = %2$I + %3$L::interval where "
            "%2$I > ''epoch''', table_name, column_name, $1::text), ';') from "
            "information_schema.columns where table_schema = 'queen' and udt_name = 'timestamptz' "
            "and is_generated = 'NEVER'",
            {age}));
        sql.script("update queen.log_consumers set lease_expires_at = now() + interval '1 hour' "
                   "where batch_end is not null");
    }
};

TEST_F(UpgradeFromSchema2, StoredDataSurvives) {
    TempDirectory folder;
    BrokerProcess broker(
        {.config = "database: {url: \"" + server().conninfo(database) + "\", sessions: 4}\n",
         .data_directory = folder.path(),
         .environment = {"QUEEN_ENCRYPTION_KEY="
                         "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"}});
    EXPECT_EQ(schema(sql), fresh_schema());
    Api api(broker.port());
    const auto pop = [&](const std::string& queue, const std::string& group) {
        return api.pop(queue, "partitions=5&batch=100&consumerGroup=" + group);
    };
    const auto ack_open_lease = [&](const std::string& group, const std::string& id) {
        const auto row = sql.query("select partition_id, worker_id from queen.log_consumers where "
                                   "consumer_group = $1 and batch_end is not null "
                                   "order by lease_acquired_at limit 1",
                                   {group});
        Message leased;
        leased.transaction_id = id;
        leased.partition_id = row.get(0, 0);
        leased.lease_id = row.get(0, 1);
        return api.ack(leased, "completed", group);
    };

    // Deduplication, also of a message that retention removed.
    EXPECT_THAT(column(api.push_ids("orders", "a", {"a1", "a4"}), "status"),
                ElementsAre("duplicate", "queued"));
    EXPECT_THAT(column(api.push_ids("trimmed", "p", {"r1"}), "status"), ElementsAre("duplicate"));
    EXPECT_THAT(pop("trimmed", "g").ids(), ElementsAre("r3"));

    // Cursors, subscriptions and leases.
    EXPECT_THAT(pop("orders", "billing").ids(), UnorderedElementsAre("a2", "a3", "a4", "b1"));
    EXPECT_THAT(pop("orders", "audit").ids(), ElementsAre("a1", "a2", "a3", "a4"));
    EXPECT_THAT(pop("payments", "ledger").ids(), UnorderedElementsAre("e2", "e3", "z1"));
    EXPECT_EQ(pop("payments", "late").status, 204);
    EXPECT_EQ(pop("mail.send", "archive").status, 204);
    EXPECT_EQ(ack_open_lease("audit", "b1"), "true");
    EXPECT_EQ(ack_open_lease("ledger", "u2"), "true");
    EXPECT_EQ(ack_open_lease("ticker", "p3"), "true");

    // Payloads.
    EXPECT_THAT(pop("payments", "g").body, HasSubstr(R"({"text":"grüße 世界"})"));
    EXPECT_EQ(pop("secrets", "vault").messages.at(0).data, R"({"n":2})");
    const auto large = pop("large", "g");
    EXPECT_THAT(large.ids(), ElementsAre("l1", "l2", "l3", "l4"));
    for (const auto& message : large.messages) {
        EXPECT_TRUE(message.data == '"' + std::string(2 << 20, 'x') + '"');
    }

    // Dead letters.
    EXPECT_THAT(api.http.get("/api/v1/dlq?queue=payments").body, HasSubstr("card declined"));
    EXPECT_THAT(api.http.get("/api/v1/dlq?queue=secrets").body, HasSubstr(R"({"n":1})"));
    EXPECT_THAT(api.http.get("/api/v1/dlq?queue=reminders").body, HasSubstr("broken"));

    // Timers.
    sql.script("update queen.log_timers set deliver_at = deliver_at - interval '3 days'");
    sql.wait_for("not exists (select from queen.log_timers)");
    EXPECT_THAT(pop("reminders", "g").ids(), ElementsAre("t1", "t2"));
    EXPECT_THAT(pop("unborn", "g").ids(), ElementsAre("t4"));
    EXPECT_EQ(pop("secrets", "g").messages.at(2).data, R"({"timer":"t3"})");
}

TEST_F(UpgradeFromSchema2, ASeparateRuntimeRoleGetsAccessToEveryNewObject) {
    sql.script("create role broker; create role reporter; grant usage on schema queen to broker; "
               "grant select, insert, update, delete on all tables in schema queen to broker; "
               "grant usage on all sequences in schema queen to broker; "
               "grant select on queen.queues to reporter");
    ASSERT_TRUE(store::Installer(server().conninfo(database)).run());
    const std::string relations = "select relname from pg_class where relnamespace = "
                                  "'queen'::regnamespace and relname not in ('migrations', "
                                  "'function_revision') and ";
    EXPECT_EQ(sql.query(relations +
                        "case relkind when 'r' then not has_table_privilege('broker', oid, "
                        "'delete') when 'S' then not has_sequence_privilege('broker', oid, "
                        "'usage') end")
                  .column(0),
              "");
    EXPECT_EQ(
        sql.query(relations + "relkind = 'r' and has_table_privilege('reporter', oid, 'select')")
            .column(0),
        "queues");
    EXPECT_TRUE(store::Installer(server().conninfo(database) + " options='-c role=broker'",
                                 {.apply = false})
                    .run());
}

TEST_F(UpgradeFromSchema2, WorksWhenAllIdentifiersAreQuoted) {
    sql.script("alter database " + database + " set quote_all_identifiers = on");
    const auto installed = store::Installer(server().conninfo(database)).run();
    ASSERT_TRUE(installed) << installed.error().message;
    EXPECT_EQ(schema(sql), fresh_schema());
}

class UpgradeFromSchema3 : public RestoredDump {
protected:
    UpgradeFromSchema3() : RestoredDump("release_3.sql") {}
};

TEST_F(UpgradeFromSchema3, StoredDataSurvives) {
    TempDirectory folder;
    BrokerProcess broker(
        {.config = "database: {url: \"" + server().conninfo(database) + "\", sessions: 4}\n",
         .data_directory = folder.path()});
    EXPECT_EQ(schema(sql), fresh_schema());
    EXPECT_EQ(sql.query("select name from queen.log_partition_keys order by 1").column(0),
              "Zürich a");
    Api api(broker.port());
    EXPECT_THAT(column(api.push_ids("orders", "a", {"a3"}), "status"), ElementsAre("queued"));
    EXPECT_THAT(api.pop("orders", "partitions=5&batch=9&consumerGroup=totals").ids(),
                UnorderedElementsAre("a2", "a3", "z1"));
    EXPECT_THAT(api.http.get("/api/v1/kv/orders/17").body, HasSubstr("paid"));
    EXPECT_EQ(sql.one("select value from queen.stream_state"), R"({"sum": 7})");

    sql.query("select queen.delete_queue_v1($1, 'orders')", {kTenant});
    EXPECT_EQ(sql.integer("select count(*) from queen.stream_state"), 0);
}

TEST_F(UpgradeFromSchema3, ASeparateRuntimeRoleCanStillCreatePartitions) {
    sql.script("create role runtime; grant usage on schema queen to runtime; "
               "grant all on all tables in schema queen to runtime");
    ASSERT_TRUE(store::Installer(server().conninfo(database)).run());
    sql.script("set role runtime");
    EXPECT_EQ(sql.one("select " + append_call("'q'", "'p'", "$1", "'x'") + ".status", {hash("a")}),
              "queued");
}

// An ack locks log_consumers and then log_partitions, the opposite order to the upgrade's.
TEST_F(UpgradeFromSchema3, TheUpgradeDoesNotDeadlockWithAnAck) {
    SqlSession ack(server().conninfo(database));
    ack.script("set deadlock_timeout = '1h'; begin; select from queen.log_consumers");
    sql.script("alter database " + database + " set deadlock_timeout = '1h'");
    auto upgrade = std::async(std::launch::async, [this] {
        return store::Installer(server().conninfo(database),
                                {.locks = {.timeout = std::chrono::hours(1)}})
            .run();
    });
    sql.wait_for("exists (select from pg_locks where not granted and relation = "
                 "'queen.log_consumers'::regclass)");
    ack.script("select from queen.log_partitions; commit");
    EXPECT_TRUE(upgrade.get());
    EXPECT_EQ(schema(sql), fresh_schema());
}

class UpgradeFromSchema4 : public RestoredDump {
protected:
    UpgradeFromSchema4() : RestoredDump("release_4.sql") {
        make_recent();
        sql.script("update queen.log_consumers set lease_expires_at = now() + interval '1 hour' "
                   "where batch_end is not null");
    }
};

TEST_F(UpgradeFromSchema4, StoredDataSurvives) {
    TempDirectory folder;
    BrokerProcess broker(
        {.config = "database: {url: \"" + server().conninfo(database) + "\", sessions: 4}\n",
         .data_directory = folder.path(),
         .environment = {"QUEEN_ENCRYPTION_KEY="
                         "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"}});
    EXPECT_EQ(schema(sql), fresh_schema());
    Api api(broker.port());
    const auto pop = [&](const std::string& queue, const std::string& group) {
        return api.pop(queue, "partitions=5&batch=2000&consumerGroup=" + group);
    };
    EXPECT_THAT(pop("orders", "billing").ids(), ElementsAre("b1")) << "the others are leased";
    EXPECT_THAT(pop("orders", "late").ids(), ElementsAre("b1"));
    EXPECT_THAT(pop("orders", "totals").ids(), UnorderedElementsAre("a2", "a3", "b1", "z1"));
    EXPECT_EQ(pop("large", "g").messages.size(), 1200U);
    EXPECT_EQ(pop("secrets", "g").messages.at(0).data, R"({"n": 0})");
    EXPECT_THAT(api.http.get("/api/v1/dlq?queue=repeats").body, HasSubstr("card declined"));
    EXPECT_THAT(api.http.get("/api/v1/kv/orders/17").body, HasSubstr("paid"));
    EXPECT_THAT(api.http.get("/api/v1/traces/by-name/order-17").body, HasSubstr("step"));
    EXPECT_THAT(
        api.http.post("/api/v1/consumer-groups/positions", R"({"consumerGroup":"export"})").body,
        HasSubstr("file-7"));
    EXPECT_EQ(sql.one("select value ->> 'sum' from queen.stream_state"), "7");
    sql.script("update queen.log_timers set deliver_at = 'epoch'");
    sql.wait_for("not exists (select from queen.log_timers)");
    EXPECT_THAT(pop("reminders", "g").ids(), ElementsAre("t1"));
}

} // namespace
} // namespace queen::test
