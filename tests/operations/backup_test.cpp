#include "cli/command_line.hpp"
#include "cli/operations/pg_tools.hpp"
#include "harness/api.hpp"
#include "harness/broker_process.hpp"
#include "harness/sql_session.hpp"
#include "support/postgres.hpp"

#include <gmock/gmock.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <map>
#include <thread>

namespace queen::test {
namespace {

namespace fs = std::filesystem;
using namespace ::testing;
using ctl::Exit;
using ctl::testing::Outcome;

const std::string kKey(64, 'a');
constexpr const char* kSpoolFile = "spool/0000000000000000001.spool";

MATCHER(Succeeds, "") {
    *result_listener << arg.err;
    return arg.exit == Exit::ok;
}

MATCHER_P(FailsWith, text, "") {
    *result_listener << arg.err;
    return arg.exit == Exit::failed && arg.err.find(text) != std::string::npos;
}

void write(const fs::path& path, const std::string& text) {
    fs::create_directories(path.parent_path());
    std::ofstream(path) << text;
}

/// A data directory and a database.
struct Site {
    TempDirectory temp;
    fs::path data = temp.path() + "/it's data";
    std::string name = TestPostgres::shared().create_database();
    std::string url = TestPostgres::shared().conninfo(name);
    std::string key = kKey;

    BrokerOptions broker() const {
        return {.config = "database: " + json::quoted(url),
                .data_directory = data,
                .environment = {"QUEEN_ENCRYPTION_KEY=" + key}};
    }
    Outcome queenctl(std::vector<std::string> words) const {
        words.insert(words.end(), {"--data", data, "--database", url});
        return ctl::testing::command_line(words, "", {{"QUEEN_ENCRYPTION_KEY", key}});
    }
    std::string sql(const std::string& text) const {
        return TestPostgres::shared().execute(name, text);
    }
    bool untouched() const {
        return sql("select to_regnamespace('queen')").empty() && !fs::exists(data / kSpoolFile);
    }
};

class Backup : public Test {
protected:
    static void set_push_maintenance(Api& api, const std::string& enabled) {
        ASSERT_EQ(
            api.http.post("/api/v1/system/maintenance", "{\"enabled\":" + enabled + "}").status,
            200);
    }

    /// Backs up a minimal schema and spool, for the tests that need no broker.
    void take_small_backup(const std::string& more_sql = "") {
        source.sql("create schema queen; create table queen.t as select 42 as n;"
                   "comment on schema queen is 'queen broker schema, version 2';" +
                   more_sql);
        write(source.data / kSpoolFile, "pending");
        ASSERT_THAT(source.queenctl({"backup", backup}), Succeeds());
    }
    Outcome restore() const { return target.queenctl({"restore", backup}); }

    Site source, target;
    fs::path backup = source.temp.path() + "/backup";
};

TEST_F(Backup, UnderLoadRestoresEveryMessageConfirmedBeforeItBegan) {
    constexpr int kSpooled = 20;
    BrokerProcess original(source.broker());
    Api api(original.port());
    ASSERT_EQ(api.configure("orders", R"({"encryptionEnabled":true})").status, 200);
    const auto push = [](Api& client, const std::string& partition, int number) {
        const auto id = std::to_string(number);
        return column(client.push("orders", {{partition, id, id}}), "status").at(0);
    };
    ASSERT_EQ(push(api, "spooled", 0), "queued");

    // The row lock stalls replay, so these messages exist only in the spool during the backup.
    SqlSession lock(source.url);
    lock.script("begin; select from queen.log_partitions for update");
    set_push_maintenance(api, "true");
    for (int i = 1; i <= kSpooled; ++i) {
        ASSERT_EQ(push(api, "spooled", i), "buffered");
    }
    set_push_maintenance(api, "false");

    std::map<std::string, int> expected{{"spooled", kSpooled + 1}};
    {
        std::map<std::string, std::atomic<int>> confirmed;
        std::vector<std::jthread> producers;
        for (const std::string partition : {"a", "b", "c"}) {
            producers.emplace_back(
                [&, partition, &count = confirmed[partition]](const std::stop_token& stop) {
                    for (Api client(original.port()); !stop.stop_requested(); count.notify_one()) {
                        EXPECT_EQ(push(client, partition, count), "queued");
                        ++count;
                    }
                });
        }
        for (const auto& [partition, count] : confirmed) {
            while ((expected[partition] = count) < 30) {
                count.wait(expected[partition]);
            }
        }
        EXPECT_THAT(source.queenctl({"backup", backup}), Succeeds());
    }
    original.kill9();

    ASSERT_THAT(restore(), Succeeds());
    const BrokerProcess restored(target.broker());
    Api consumer(restored.port());
    for (const auto& [partition, count] : expected) {
        for (int next = 0; next < count;) {
            const auto popped = Api::read_pop(
                consumer.http.get("/api/v1/pop/queue/orders/partition/" + partition +
                                  "?autoAck=true&batch=10000&wait=true&timeout=20000"));
            ASSERT_FALSE(popped.messages.empty()) << partition << " ends at " << next;
            for (const Message& message : popped.messages) {
                ASSERT_EQ(message.data, std::to_string(next++)) << partition;
            }
        }
    }
    EXPECT_EQ(push(consumer, "a", 0), "duplicate");
}

TEST_F(Backup, ARecurringTimerContinuesAfterARestore) {
    const BrokerProcess original(source.broker());
    Api(original.port())
        .http.post(
            "/api/v1/timers",
            R"([{"op":"schedule","queue":"q","timerKey":"k","everyMs":3600000,"txn":"t","payload":"MQ=="}])");
    ASSERT_THAT(source.queenctl({"backup", backup}), Succeeds());
    ASSERT_THAT(restore(), Succeeds());

    target.sql("update queen.log_timers set deliver_at = deliver_at - interval '1 day'");
    const BrokerProcess restored(target.broker());
    EXPECT_THAT(Api(restored.port()).pop("q", "autoAck=true&wait=true").ids(),
                Contains(StartsWith("t@")));
    EXPECT_EQ(target.sql("select recurrence ->> 'everyMs' from queen.log_timers"), "3600000");
}

TEST_F(Backup, RestoresStagedMessagesAndKeepsEnqueueClosedToOtherRoles) {
    BrokerProcess(source.broker()).stop();
    source.sql("select queen.enqueue('q', '1', 'p', 'before')");
    ASSERT_THAT(source.queenctl({"backup", backup}), Succeeds());
    ASSERT_THAT(restore(), Succeeds());
    EXPECT_EQ(
        target.sql("select string_agg(has_function_privilege('public', oid, 'execute')::text, "
                   "' ') from pg_proc where proname like 'enqueue%'"),
        "false false false");
    target.sql("select queen.enqueue('q', '2', 'p', 'after')");
    const BrokerProcess restored(target.broker());
    EXPECT_THAT(Api(restored.port()).pop("q", "wait=true").ids(), ElementsAre("before", "after"));
}

TEST_F(Backup, ALockTokenFromAfterTheBackupIsNotIssuedAgain) {
    const auto acquire = [](const BrokerProcess& broker, const std::string& name) {
        const auto body = Api(broker.port())
                              .http
                              .post("/api/v1/locks",
                                    R"([{"op":"acquire","ttlSeconds":600,"name":")" + name + "\"}]")
                              .body;
        return json::Document::parse(body)
            .value()
            .root()["results"]
            .at(0)["token"]
            .integer()
            .value();
    };
    const BrokerProcess original(source.broker());
    acquire(original, "other");
    ASSERT_THAT(source.queenctl({"backup", backup}), Succeeds());
    const auto old_token = acquire(original, "job");
    ASSERT_THAT(restore(), Succeeds());

    const BrokerProcess restored(target.broker());
    EXPECT_GT(acquire(restored, "job"), old_token);
    const auto guarded =
        Api(restored.port())
            .http.post(
                "/api/v1/transaction",
                R"({"kv":[{"op":"check","ns":"queen-locks","key":"job#0","required":true,"expect":)" +
                    std::to_string(old_token) + "}]}");
    EXPECT_THAT(guarded.body, testing::HasSubstr("kv_precondition"));
}

TEST_F(Backup, MovesMessagesAndCursorsIntoAndOutOfAnEmbeddedDatabase) {
    const auto pop_one = [](const BrokerProcess& broker) {
        return Api(broker.port()).pop("q", "autoAck=true&batch=1&wait=true").ids();
    };
    {
        const BrokerProcess broker(source.broker());
        Api(broker.port()).push_ids("q", "p", {"1", "2", "3"});
        EXPECT_THAT(pop_one(broker), ElementsAre("1"));
    }
    ASSERT_THAT(source.queenctl({"backup", backup}), Succeeds());
    const Site embedded{.url = "embedded"};
    ASSERT_THAT(embedded.queenctl({"restore", backup}), Succeeds());
    {
        const BrokerProcess broker(embedded.broker());
        EXPECT_THAT(pop_one(broker), ElementsAre("2"));
        EXPECT_THAT(embedded.queenctl({"restore", backup}), FailsWith("in use by process"));
        EXPECT_THAT(embedded.queenctl({"backup", backup / "online"}), Succeeds());
    }
    backup /= "offline";
    ASSERT_THAT(embedded.queenctl({"backup", backup}), Succeeds());

    // The least that a broker's role needs is an empty schema.
    target.sql("create role mover login; create schema queen authorization mover");
    target.url += " user=mover";
    ASSERT_THAT(restore(), Succeeds());
    EXPECT_THAT(pop_one(BrokerProcess(target.broker())), ElementsAre("3"));
}

TEST_F(Backup, NeverOverwritesABackupADatabaseOrASpool) {
    take_small_backup();
    EXPECT_THAT(source.queenctl({"backup", backup}), FailsWith("not an empty directory"));

    write(target.data / kSpoolFile, "other messages");
    EXPECT_THAT(restore(), FailsWith("not in the backup"));
    EXPECT_EQ(fs::file_size(target.data / kSpoolFile), 14u);

    write(target.data / kSpoolFile, "pending"); // as an interrupted restore leaves it
    ASSERT_THAT(restore(), Succeeds());
    target.sql("update queen.t set n = n + 1");
    EXPECT_THAT(restore(), FailsWith("never overwrites"));
    EXPECT_EQ(target.sql("select sum(n) from queen.t"), "43");
}

TEST_F(Backup, RequiresTheEncryptionKeyAndKeepsRejectedSpoolFiles) {
    const fs::path rejected = "spool/failed/0000000000000000002.spool";
    write(source.data / rejected, "rejected");
    take_small_backup();
    for (const std::string& key : {std::string(), std::string(64, 'b')}) {
        target.key = key;
        EXPECT_THAT(restore(), FailsWith("encryption.key"));
        EXPECT_TRUE(target.untouched());
    }
    EXPECT_THAT(target.queenctl({"restore", backup, "--ignore-key"}), Succeeds());
    EXPECT_TRUE(fs::exists(target.data / rejected));
}

TEST_F(Backup, RejectsADamagedOrIncompleteBackup) {
    take_small_backup();
    fs::remove(backup / kSpoolFile);
    EXPECT_THAT(restore(), FailsWith(".spool is missing"));
    fs::resize_file(backup / "database.dump", 100);
    EXPECT_THAT(restore(), FailsWith("database.dump does not match its checksum"));
    write(backup / "manifest.json", "{");
    EXPECT_THAT(restore(), FailsWith("manifest.json is damaged"));
    fs::remove(backup / "manifest.json");
    EXPECT_THAT(restore(), FailsWith("not a complete backup"));
    EXPECT_TRUE(target.untouched());
}

TEST_F(Backup, RejectsTheSchemaOfALaterRelease) {
    take_small_backup("comment on schema queen is 'queen broker schema, version 999'");
    EXPECT_THAT(restore(), FailsWith("later release"));
}

TEST_F(Backup, AFailedToolLeavesNothingBehind) {
    take_small_backup("create table public.outside(); create view queen.v as table public.outside;"
                      "create role stranger login");
    EXPECT_THAT(restore(), FailsWith("\"public.outside\" does not exist"));
    EXPECT_TRUE(target.untouched());

    source.url += " user=stranger";
    EXPECT_THAT(source.queenctl({"backup", backup / "denied"}), FailsWith("permission denied"));
    EXPECT_FALSE(fs::exists(backup / "denied"));
}

TEST_F(Backup, FailsInsteadOfSavingTheWrongDatabase) {
    EXPECT_THAT(source.queenctl({"backup", backup}), FailsWith("no broker has installed"));
    EXPECT_EQ(source.queenctl({"backup", backup, "--tenant", "t"}).exit, Exit::usage);
    source.url = "embedded";
    EXPECT_THAT(source.queenctl({"backup", backup}), FailsWith("cannot open the embedded"));
    EXPECT_FALSE(fs::exists(source.data) || fs::exists(backup));
}

TEST(BackupTools, KeepSecretsOutOfTheProcessList) {
    const auto command = ctl::connecting_command("pg_dump", "postgresql://u:s3cret@/it's");
    ASSERT_TRUE(command);
    EXPECT_EQ(command->arguments.back(), R"(--dbname=user='u' dbname='it\'s' )");
    EXPECT_THAT(command->environment, Contains("PGPASSWORD=s3cret"));
    EXPECT_FALSE(ctl::connecting_command("pg_dump", "sslpassword=s3cret"));
}

TEST(BackupTools, AClientWhoseArchiveTheServerCannotLoadIsRejected) {
    const TempDirectory temp;
    /// The directory of a pg_dump that only prints its version.
    const auto client = [&](const std::string& version) {
        const fs::path program = temp.path() + "/" + version + "/pg_dump";
        write(program, "#!/bin/sh\necho 'pg_dump (PostgreSQL) " + version + ".2'\n");
        fs::permissions(program, fs::perms::owner_all);
        return program.parent_path().string();
    };
    const auto chosen = [](int server, int oldest, const std::string& path) {
        const auto tool = ctl::find_tool("pg_dump", server, oldest, path);
        return tool ? fs::path(*tool).parent_path().filename().string() : tool.error().message;
    };
    const std::string v15 = client("15"), v16 = client("16"), v17 = client("17");
    EXPECT_THAT(chosen(16, 16, v15 + ":" + v17),
                AllOf(HasSubstr("is version 17"), HasSubstr("install postgresql-client-16")));
    EXPECT_EQ(chosen(16, 16, v17 + ":" + v16), "16");
    EXPECT_EQ(chosen(15, 15, v16 + ":" + v15), "15");
    EXPECT_EQ(chosen(15, 15, v17 + ":" + v16), "16");
    EXPECT_EQ(chosen(15, 16, v15 + ":" + v16), "16") << "for an archive that 16 wrote";
    EXPECT_THAT(chosen(16, 17, v17), HasSubstr("written by pg_dump 17"));
}

} // namespace
} // namespace queen::test
