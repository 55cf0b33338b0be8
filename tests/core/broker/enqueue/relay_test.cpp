#include "broker/enqueue/relay.hpp"
#include "broker/push/dedup_cache.hpp"
#include "broker/timers/timers.hpp"
#include "broker/work_probe.hpp"
#include "core/broker/push/push_parts.hpp"
#include "harness/sql_session.hpp"
#include "model/frame.hpp"
#include "model/headers.hpp"
#include "model/segment.hpp"
#include "support/manual_database.hpp"
#include "support/started.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;
using Progress = Relay::Progress;

const std::string& conninfo() {
    static const std::string kConninfo = test::installed_database();
    return kConninfo;
}

/// A broker, as far as the relay needs one.
struct Node {
    explicit Node(Relay::Options options = {}, const Cipher* cipher = nullptr)
        : relay({database, parts.announcer, timers, parts.originals, parts.activity, parts.ticker,
                 parts.workers, clock, cipher, &dedup, [this] { return enabled; },
                 [this](const std::string& line) { warnings.push_back(line); }},
                options) {}
    ~Node() { database.abandon(); }

    Progress round() {
        const test::Started started(relay.relay_once());
        database.complete_all();
        return started.result().value();
    }
    void drain() {
        for (int rounds = 0; round() != Progress::idle; ++rounds) {
            ASSERT_LT(rounds, 1000);
        }
    }
    /// Lets run() continue for some time.
    void advance(std::chrono::milliseconds time) {
        parts.ticker.advance(time);
        while (parts.workers.run_all() + database.complete_all() + parts.ticker.run_due() > 0) {
        }
    }

    test::ManualClock clock;
    test::ManualDatabase database{conninfo()};
    PushParts parts{clock, database};
    DedupCache dedup{parts.ticker, clock, {}};
    bool enabled = true;
    std::vector<std::string> warnings;
    Timers timers{database,
                  *parts.encryption,
                  parts.activity,
                  clock,
                  {.enabled = [] { return true; }, .scheduled = [](SteadyTime) {}}};
    WorkProbe probe{database, parts.ticker, parts.workers, clock};
    Relay relay;
};

class RelayTest : public testing::Test {
protected:
    RelayTest() {
        sql.script("truncate queen.log_staged; "
                   "select queen.delete_queue_v1(tenant_id, name) from queen.queues");
    }

    void enqueue(int payload, const std::string& partition = "p", const test::SqlArg& id = nullptr,
                 const std::string& queue = "q") {
        sql.query("select queen.enqueue($1, $2, $3, $4)", {queue, payload, partition, id});
    }
    void configure(const std::string& options) {
        sql.query("select queen.configure_queue_v1('q', $1)", {options});
    }
    std::int64_t staged() { return sql.integer("select count(*) from queen.log_staged"); }

    std::vector<std::string> stored(const std::string& partition = "p") {
        const auto rows = sql.query(
            "select encode(s.blob, 'hex') from queen.log_segments s join queen.log_partitions p on "
            "p.id = s.partition_id where p.name = $1 order by s.base_offset",
            {partition});
        std::vector<std::string> payloads;
        for (std::size_t row = 0; row < rows.size(); ++row) {
            const std::string hex = rows.get(row, 0);
            std::string blob;
            for (std::size_t at = 0; at < hex.size(); at += 2) {
                blob += static_cast<char>(std::stoi(hex.substr(at, 2), nullptr, 16));
            }
            const std::string bytes = decompress_segment(blob).value();
            const auto frames = parse_frames(bytes).value();
            for (const Frame& frame : frames) {
                payloads.emplace_back(frame.payload);
            }
        }
        return payloads;
    }

    test::SqlSession sql{conninfo()}, application{conninfo()};
    Node node;
};

TEST_F(RelayTest, StoresInOrderWithHeadersAndAnnouncesEachPartition) {
    enqueue(1);
    enqueue(2, "other");
    sql.script(R"(select queen.enqueue('q', '3', 'p', headers => '{"h": 1}'))");
    EXPECT_EQ(node.round(), Progress::caught_up);
    EXPECT_THAT(stored(), ElementsAre("1", attach_headers("3", R"({"h": 1})")));
    EXPECT_THAT(stored("other"), ElementsAre("2"));
    EXPECT_THAT(node.parts.source->marks, ElementsAre("q/p*2", "q/other*1"));
    EXPECT_EQ(node.relay.stats().relayed, 3U);
    EXPECT_EQ(node.round(), Progress::idle);
}

TEST_F(RelayTest, TenantsThatShareNamesAndIdsStayApart) {
    enqueue(1, "p", "id");
    sql.script(R"(select queen.enqueue_for_tenant('00000000-0000-0000-0000-000000000002',
                  '[{"queue":"q","partition":"p","transactionId":"id","payload":2}]'))");
    node.drain();
    EXPECT_THAT(stored(), testing::UnorderedElementsAre("1", "2"));
    EXPECT_EQ(sql.integer("select count(distinct tenant_id) from queen.queues"), 2);
}

TEST_F(RelayTest, FindsARowThatCommitsLateAndNeverOneThatIsRolledBack) {
    application.script("begin; select queen.enqueue('q', '1', 'p'); savepoint s; "
                       "select queen.enqueue('q', '0', 'p'); rollback to s");
    enqueue(2);
    node.drain();
    EXPECT_THAT(stored(), ElementsAre("2"));
    application.script("commit");
    node.drain();
    EXPECT_THAT(stored(), ElementsAre("2", "1"));
}

TEST_F(RelayTest, ABatchEndsAtItsLimits) {
    Node small({.batch_messages = 3, .batch_bytes = 10});
    for (const int payload : {1, 2, 3, 40000, 500000, 6}) {
        enqueue(payload);
    }
    EXPECT_EQ(small.round(), Progress::more);
    EXPECT_EQ(staged(), 3);
    EXPECT_EQ(small.round(), Progress::more);
    EXPECT_EQ(staged(), 1);
    EXPECT_EQ(small.round(), Progress::caught_up);
}

TEST_F(RelayTest, DropsDuplicatesOfStoredAndOfStagedMessages) {
    enqueue(1, "p", "a");
    node.drain();
    for (const char* id : {"b", "a", "b", "a", "c"}) {
        enqueue(static_cast<int>(staged()) + 2, "p", id);
    }
    node.drain();
    enqueue(7, "p", "c");
    Node().drain(); // its cache is cold
    EXPECT_THAT(stored(), ElementsAre("1", "2", "6"));
    EXPECT_EQ(staged(), 0);
}

TEST_F(RelayTest, KeepsRepeatedIdsInAQueueWithoutADedupWindow) {
    configure(R"({"dedupWindowSeconds":0})");
    for (const int payload : {1, 2, 3}) {
        enqueue(payload, "p", "same");
    }
    EXPECT_EQ(node.round(), Progress::caught_up);
    EXPECT_THAT(stored(), ElementsAre("1", "2", "3"));
    EXPECT_TRUE(sql.yes("select distinct_since is null from queen.log_segments"));
}

TEST_F(RelayTest, ABrokerWhoseRowsWereTakenStoresNothing) {
    enqueue(1);
    enqueue(2);
    const test::Started slow(node.relay.relay_once());
    node.database.complete("staged_read");
    Node({.batch_messages = 1}).round();
    node.database.complete("staged_append");
    EXPECT_EQ(slow.result().value(), Progress::lost);
    node.drain();
    EXPECT_THAT(stored(), ElementsAre("1", "2"));
}

TEST_F(RelayTest, ARelayInProgressDoesNotBringADeletedQueueBack) {
    enqueue(1);
    const test::Started started(node.relay.relay_once());
    node.database.complete("staged_read");
    sql.script("select queen.delete_queue_v1('00000000-0000-0000-0000-000000000001', 'q')");
    node.database.complete_all();
    EXPECT_EQ(sql.integer("select count(*) from queen.queues"), 0);
}

TEST_F(RelayTest, AQueueThatBecameEncryptedWaitsForABrokerWithTheKey) {
    Node keyless({.batch_messages = 2});
    for (const int payload : {1, 2, 3}) {
        enqueue(payload);
    }
    enqueue(4, "free", nullptr, "plain");
    const test::Started before(keyless.relay.relay_once());
    keyless.database.complete("staged_read");
    configure(R"({"encryptionEnabled":true})");
    keyless.database.complete_all();
    keyless.drain();
    EXPECT_THAT(stored("free"), ElementsAre("4"));
    EXPECT_EQ(staged(), 3);
    EXPECT_THAT(keyless.warnings, ElementsAre(HasSubstr("no encryption key")));

    const auto cipher = Cipher::from_hex(std::string(64, 'a'));
    Node({}, &cipher.value()).drain();
    const auto sealed = stored();
    ASSERT_EQ(sealed.size(), 3U);
    EXPECT_EQ(cipher->open(sealed[0]).value(), "1");
}

TEST_F(RelayTest, ALockedPartitionWaitsInOrderAndBlocksNoOther) {
    enqueue(1);
    node.drain();
    application.script("begin; select from queen.log_partitions for update");
    enqueue(2);
    enqueue(3, "free");
    node.drain();
    EXPECT_THAT(stored("free"), ElementsAre("3"));
    application.script("commit");
    enqueue(4);
    node.drain();
    EXPECT_EQ(staged(), 2);
    node.clock.advance(1s);
    node.round();
    node.drain();
    EXPECT_THAT(stored(), ElementsAre("1", "2", "4"));
}

TEST_F(RelayTest, APartitionThatTheDatabaseRejectsIsRetriedAlone) {
    sql.script("alter table queen.log_partitions add constraint no_bad check (name <> 'bad')");
    for (const char* partition : {"a", "bad", "b", "c"}) {
        enqueue(1, partition);
    }
    node.drain();
    sql.script("alter table queen.log_partitions drop constraint no_bad");
    EXPECT_EQ(sql.query("select partition from queen.log_staged").column(0), "bad");
    EXPECT_THAT(node.warnings, ElementsAre(HasSubstr(R"(partition "bad")")));
    node.clock.advance(10s);
    node.round();
    node.drain();
    EXPECT_THAT(stored("bad"), ElementsAre("1"));
}

TEST_F(RelayTest, TheLoopWaitsWhileDisabledAndOutlastsAFailure) {
    enqueue(1);
    node.enabled = false;
    std::stop_source stop;
    spawn(node.relay.run(node.probe, stop.get_token()));
    node.advance(0ms);
    node.advance(50ms);
    EXPECT_EQ(node.relay.stats().backlog.messages, 1);
    EXPECT_EQ(node.database.submitted("staged_read"), 0U);

    node.enabled = true;
    node.parts.ticker.advance(50ms);
    node.parts.workers.run_all();
    node.database.complete("staged_probe");
    node.database.complete("staged_read");
    node.database.fail("staged_append", {Errc::overloaded, "the disk is full", "53100"});
    EXPECT_THAT(node.warnings, ElementsAre(HasSubstr("the disk is full")));
    node.advance(1s);
    EXPECT_THAT(stored(), ElementsAre("1"));
    node.advance(5s);
    EXPECT_EQ(node.relay.stats().backlog.messages, 0);

    const auto reads = node.database.submitted("staged_read");
    node.advance(50ms);
    EXPECT_EQ(node.database.submitted("staged_read"), reads) << "an idle relay only probes";
    enqueue(2);
    node.advance(50ms);
    EXPECT_THAT(stored(), ElementsAre("1", "2"));

    stop.request_stop();
    node.advance(0ms);
    enqueue(3);
    node.advance(1s);
    EXPECT_EQ(staged(), 1);
}

TEST_F(RelayTest, WaitsForTheProbeUntilTheFirstMessage) {
    spawn(node.relay.run(node.probe, {}));
    spawn(node.probe.run(250ms, {}));
    node.advance(0ms);
    const auto probes_in_a_second = [this] {
        const auto before = node.database.submitted("staged_probe");
        for (int i = 0; i < 20; ++i) {
            node.advance(50ms);
        }
        return node.database.submitted("staged_probe") - before;
    };
    EXPECT_EQ(probes_in_a_second(), 0U);
    enqueue(1);
    node.advance(250ms);
    EXPECT_THAT(stored(), ElementsAre("1"));
    node.advance(50ms); // the round after a message reads the table without a probe
    EXPECT_EQ(probes_in_a_second(), 20U);
}

/// Two applications hold transactions open while three brokers relay and lose responses.
TEST_F(RelayTest, RandomInterleavingsKeepCommitOrderAndStoreEachMessageOnce) {
    struct Producer {
        test::SqlSession session{conninfo()};
        std::vector<std::size_t> open{};
    };
    std::mt19937 random(7); // NOLINT(cert-msc32-c,cert-msc51-cpp): the run must be repeatable
    std::array<Producer, 2> producers;
    std::array<Node, 3> nodes{Node({.batch_messages = 2}), Node({.batch_messages = 5}), Node()};
    std::vector<std::string> committed;
    std::vector<std::size_t> committed_before; // by message: the size of `committed` at its insert

    for (int step = 0; step < 600; ++step) {
        Producer& producer = producers.at(random() % producers.size());
        Node& broker = nodes.at(random() % nodes.size());
        if (const auto action = random() % 10; action < 3) {
            producer.session.script(std::string(producer.open.empty() ? "begin; " : "") +
                                    "select queen.enqueue('q', '" +
                                    std::to_string(committed_before.size()) + "', 'p')");
            producer.open.push_back(committed_before.size());
            committed_before.push_back(committed.size());
        } else if (action < 5 && !producer.open.empty()) {
            const bool commit = random() % 5 != 0;
            producer.session.script(commit ? "commit" : "rollback");
            for (const std::size_t message : std::exchange(producer.open, {})) {
                if (commit) {
                    committed.push_back(std::to_string(message));
                }
            }
        } else if (broker.database.waiting().empty()) {
            spawn(broker.relay.relay_once(), [](const Result<Progress>&) {});
        } else if (action == 9) {
            broker.database.commit();
            broker.database.fail("", {Errc::transient, "the connection was lost", ""});
        } else {
            broker.database.complete();
        }
    }
    node.drain();

    const auto delivered = stored();
    ASSERT_GT(committed.size(), 50U);
    ASSERT_THAT(delivered, testing::UnorderedElementsAreArray(committed));
    for (auto message = delivered.begin(); message != delivered.end(); ++message) {
        for (std::size_t i = 0; i < committed_before.at(std::stoul(*message)); ++i) {
            ASSERT_NE(std::find(delivered.begin(), message, committed[i]), message)
                << *message << " overtook " << committed[i];
        }
    }
}

} // namespace
} // namespace queen::broker
