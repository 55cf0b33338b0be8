#include "base/text/text_input.hpp"
#include "bench/program.hpp"
#include "harness/broker_process.hpp"
#include "harness/temp_directory.hpp"
#include "replay/player.hpp"
#include "replay/recorder.hpp"
#include "support/paths.hpp"
#include "support/postgres.hpp"

#include <gmock/gmock.h>
#include <sys/wait.h>

#include <fstream>

namespace queen::bench::replay {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

std::string header(const std::string& more = "") {
    return R"({"format":"queen-recording","version":1,"queue":"q")" + more + "}\n";
}

/// The sizes of each partition's messages, in order.
std::map<std::string, std::vector<std::uint32_t>> by_partition(const Recording& recording) {
    std::map<std::string, std::vector<std::uint32_t>> sizes;
    for (const Arrival& arrival : recording.arrivals) {
        sizes[recording.partitions.at(arrival.partition)].push_back(arrival.bytes);
    }
    return sizes;
}

/// Has names that need escaping, and payloads from the smallest size to more than one request.
const std::string kAwkward =
    R"({"format":"queen-recording","version":1,"queue":"a b/é","delivery":"individual",)"
    R"("groups":["__QUEUE_MODE__","x&\"y"],"idlePartitions":50,"messages":8})"
    "\n"
    R"([0,"acme-\"1\\",1,2,3])"
    "\n"
    R"([900,"{é, NULL}",1200000,70])"
    "\n"
    R"([2000,"acme-2",10])"
    "\n"
    R"([2000,"acme-\"1\\",4,5])"
    "\n";

TEST(RecordingFile, IsWrittenAsItWasRead) {
    EXPECT_EQ(format_recording(parse_recording("f", kAwkward).value()), kAwkward);
}

TEST(RecordingFile, MayHaveBlankAndUnsortedLines) {
    const auto recording =
        parse_recording("f", "\n" + header() + "[9, \"p\", 1]\n \n[5,\"p\",2,3]");
    EXPECT_THAT(recording.value().arrivals,
                ElementsAre(Arrival{5us, 0, 2}, Arrival{5us, 0, 3}, Arrival{9us, 0, 1}));
}

TEST(RecordingFile, AnErrorNamesTheLineAndTheCause) {
    const std::pair<std::string, const char*> cases[] = {
        {"", "f: the recording has no messages"},
        {"time,partition\n", "f:1: expected a header"},
        {R"({"format":"queen-recording","version":4})", "version must be the number 1, 2 or 3"},
        {header() + R"([0,"p",1,{"priority":6}])", "priority must be an integer from 0 to 5"},
        {header(","), "f:1: the line is not valid JSON"},
        {header(R"(,"group":[])"), "\"group\" is not a field"},
        {header(R"(,"groups":["g","g"])"), "\"g\" is repeated"},
        {header(R"(,"delivery":"fifo")"), "delivery must be"},
        {header() + "\n[0,\"p\",1", "f:3: the line is not valid JSON"},
        {header() + "[0,\"p\"]", "f:2: expected [MICROSECONDS"},
        {header() + "[0.5,\"p\",1]", "the time in microseconds must be an integer"},
        {header() + "[0,7,1]", "partition must be a string"},
        {header() + "[0,\"\",1]", "f:2: partition"},
        {header() + "[0,\"p\",0]", "a size in bytes must be an integer from 1 to 8,388,608"},
        {header(R"(,"idlePartitions":1000000)") + "[0,\"p\",1]", "at most 1,000,000 partitions"},
        {header(R"(,"messages":2)") + "[0,\"p\",1]", "declares 2 messages, but the file has 1"}};
    for (const auto& [text, error] : cases) {
        const auto recording = parse_recording("f", text);
        ASSERT_FALSE(recording) << text;
        EXPECT_THAT(recording.error().message, HasSubstr(error));
    }
}

TEST(RecordingFile, HashedNamesKeepOnlyTheirCommonPrefixes) {
    Recording recording = parse_recording("f", kAwkward).value();
    Recording other_key = recording;
    hash_names(recording, "key");
    hash_names(other_key, "another");
    EXPECT_THAT(format_recording(recording), Not(testing::ContainsRegex("acme|é|x&")));
    const auto& names = recording.partitions;
    EXPECT_NE(names[0], names[2]);
    EXPECT_EQ(names[0].substr(0, 17), names[2].substr(0, 16) + "-");
    EXPECT_NE(names[0], other_key.partitions[0]);
}

const std::string kPrioritized =
    R"({"format":"queen-recording","version":2,"queue":"tasks","delivery":"unordered",)"
    R"("groups":["__QUEUE_MODE__"],"idlePartitions":0,"messages":4})"
    "\n"
    R"([0,"cust-1",5,6])"
    "\n"
    R"([0,"cust-1",7,{"priority":5}])"
    "\n"
    R"([86400000000,"cust-2",8,{"priority":1}])"
    "\n";

TEST(RecordingFile, KeepsPrioritiesAndTellsCustomersWithOnePrefixApart) {
    const Recording recording = parse_recording("f", kPrioritized).value();
    EXPECT_EQ(format_recording(recording), kPrioritized);
    EXPECT_THAT(recording.customers(), ElementsAre("cust-1", "cust-2"));
}

class Replay : public testing::Test {
protected:
    static void SetUpTestSuite() {
        test::TestPostgres& postgres = test::TestPostgres::shared();
        directory_ = std::make_unique<test::TempDirectory>();
        broker_ = std::make_unique<test::BrokerProcess>(test::BrokerOptions{
            .config = "database: {url: \"" +
                      postgres.conninfo(postgres.create_installed_database()) + "\"}",
            .data_directory = path("data")});
    }
    static void TearDownTestSuite() {
        broker_.reset();
        directory_.reset();
    }

    static std::string path(const std::string& name) { return directory_->path() + "/" + name; }
    static std::string url() { return "http://127.0.0.1:" + std::to_string(broker_->port()); }

    static app::Finished try_record(const std::string& queue, const std::string& period) {
        return run_bench({"record", queue, period, "--url", url(), "--output", path("recording")});
    }
    static Recording record(const std::string& queue) {
        const app::Finished finished = try_record(queue, "--last=1h");
        EXPECT_TRUE(finished.succeeded()) << finished.output;
        return parse_recording("", read_input(path("recording"), kMaxFileBytes).value()).value();
    }
    static void play(const Recording& recording) {
        Player player(recording,
                      {.producers = 2, .consumers = 2, .pop_batch = 50, .pop_partitions = 9},
                      Endpoint::loopback(broker_->port()), 100);
        ASSERT_TRUE(player.play(recording.arrivals, 1min));
        EXPECT_EQ(player.verification().first_violation, "");
        EXPECT_EQ(player.verification().verified,
                  std::ssize(recording.arrivals) * std::ssize(recording.groups));
    }
    static Recorder recorder(const std::string& queue) {
        return {ctl::Client::open(url(), 30s).value(), queue};
    }
    /// Pushes one message, whose payload has `bytes` digits.
    static void push(const std::string& queue, const std::string& partition, std::size_t bytes) {
        BlockingClient(Endpoint::loopback(broker_->port()))
            .call("POST", "/api/v1/push",
                  R"({"items":[{"queue":")" + queue + R"(","partition":")" + partition +
                      R"(","payload":)" + std::string(bytes, '1') + "}]}");
    }

    static inline std::unique_ptr<test::TempDirectory> directory_;
    static inline std::unique_ptr<test::BrokerProcess> broker_;
};

TEST_F(Replay, ThePackageHistoryReplaysWithTheSameMessagesPerPartition) {
    std::map<std::string, std::size_t> lines;
    std::ofstream log(path("dpkg.log"));
    for (std::size_t line = 0; line < 700; ++line) {
        const std::string package = "lib" + std::to_string(line * line % 311) + "++:amd64";
        log << "2026-01-31 12:00:00 status installed " << package << " 1." << line << "\n";
        ++lines[package];
    }
    log.close();
    const std::string example = build_path("bin/package-history");
    const auto finished =
        app::run({.arguments = {example, "--url", url(), "--file", path("dpkg.log")}});
    ASSERT_TRUE(finished.value().succeeded()) << finished->output;

    Recording recording = record("package-history");
    EXPECT_THAT(recording.groups, ElementsAre("audit", "report"));
    EXPECT_THAT(read_input(path("recording"), kMaxFileBytes).value(), Not(HasSubstr("installed")));
    std::map<std::string, std::size_t> recorded;
    for (const auto& [partition, sizes] : by_partition(recording)) {
        recorded[partition] = sizes.size();
    }
    EXPECT_EQ(recorded, lines);

    recording.queue = "replayed";
    play(recording);
    EXPECT_EQ(by_partition(record("replayed")), by_partition(recording));
}

TEST_F(Replay, KeepsAwkwardNamesAndSizesAndTheDeliveryMode) {
    const Recording original = parse_recording("f", kAwkward).value();
    play(original);
    const Recording replayed = record(original.queue);
    EXPECT_EQ(by_partition(replayed), by_partition(original));
    EXPECT_THAT(replayed.groups, testing::UnorderedElementsAreArray(original.groups));
    EXPECT_EQ(replayed.delivery, DeliveryMode::individual);
}

TEST_F(Replay, KeepsPrioritiesAndSkipsAPauseWithoutBacklog) {
    play(parse_recording("f", kPrioritized).value());
    std::map<std::uint32_t, int> priorities;
    for (const Arrival& arrival : record("tasks").arrivals) {
        priorities[arrival.bytes] = arrival.priority;
    }
    EXPECT_EQ(priorities, (std::map<std::uint32_t, int>{{5, 0}, {6, 0}, {7, 5}, {8, 1}}));
}

TEST_F(Replay, KeepsRetriesInEveryModeAndTheLimitsAtItsSpeed) {
    for (const std::string mode : {"cumulative", "individual", "unordered"}) {
        const std::string limits =
            R"(,"options":{"keyed":true,"maxInFlight":2,"rate":"5/s"},)"
            R"("overrides":[{"key":"p*","running":1}],"weights":[{"key":"p","weight":3}])";
        play(parse_recording("f",
                             R"({"format":"queen-recording","version":3,"groups":["g"],"queue":")" +
                                 mode + R"(","delivery":")" + mode + "\"" +
                                 (mode == "unordered" ? limits : "") + "}\n" +
                                 R"([0,"p",5,{"durations":[1,1,1],"retryAfter":[0,500000]}])"
                                 "\n"
                                 R"([0,"p",6,7,{"durations":[1]}])")
                 .value());
        const Recording replayed = record(mode);
        EXPECT_EQ(replayed.arrivals.at(0).runs, 3U) << mode;
        EXPECT_EQ(replayed.coverage().seen, 3) << mode;
    }
    const auto rules = record("unordered").rules;
    EXPECT_EQ(rules.limit.rate.text(), "500/s");
    EXPECT_EQ(rules.limit_of("p").running, 1);
    EXPECT_EQ(rules.weight_of("p"), 3);
}

TEST_F(Replay, ARecordingHoldsOnlyItsOwnPeriod) {
    for (std::size_t bytes = 1; bytes <= 20; ++bytes) {
        push("period", bytes == 1 ? "idle" : "old", bytes);
    }
    Recorder following = recorder("period");
    ASSERT_TRUE(following.start(std::nullopt));
    const WallTime since = SystemClock::wall();
    for (std::size_t bytes = 21; bytes <= 25; ++bytes) {
        push("period", bytes == 23 ? "new" : "old", bytes);
        ASSERT_TRUE(following.read());
    }
    Recorder afterwards = recorder("period");
    ASSERT_TRUE(afterwards.start(since) && afterwards.read());
    for (Recorder* each : {&following, &afterwards}) {
        const Recording recording = each->finish();
        EXPECT_THAT(by_partition(recording),
                    ElementsAre(testing::Pair("new", ElementsAre(23)),
                                testing::Pair("old", ElementsAre(21, 22, 24, 25))));
        EXPECT_EQ(recording.idle_partitions, 1);
        EXPECT_THAT(each->warnings(), testing::IsEmpty());
    }
}

TEST_F(Replay, ARecordingFollowsARecreatedQueueAndReportsDeletedMessages) {
    BlockingClient client(Endpoint::loopback(broker_->port()));
    push("recreated", "p", 1);
    Recorder following = recorder("recreated");
    following.start(std::nullopt);
    client.call("DELETE", "/api/v1/resources/queues/recreated");
    ASSERT_TRUE(following.read());
    push("recreated", "p", 2);
    ASSERT_TRUE(following.read());
    push("recreated", "p", 3);
    client.call("POST", "/api/v1/resources/queues/recreated/purge", "{}");
    push("recreated", "p", 4);
    ASSERT_TRUE(following.read());
    EXPECT_THAT(by_partition(following.finish())["p"], ElementsAre(2, 4));
    EXPECT_THAT(following.warnings(), ElementsAre(HasSubstr("could be recorded: 1")));
}

TEST_F(Replay, ARecordingOutlastsItsQueue) {
    Recorder following = recorder("deleted");
    EXPECT_FALSE(following.start(std::nullopt));
    push("deleted", "p", 7);
    ASSERT_TRUE(following.read());
    BlockingClient(Endpoint::loopback(broker_->port()))
        .call("DELETE", "/api/v1/resources/queues/deleted");
    EXPECT_THAT(by_partition(following.finish())["p"], ElementsAre(7));
    EXPECT_THAT(following.warnings(),
                testing::Contains(HasSubstr("cannot read the queue's options")));
}

TEST_F(Replay, AMissingOrQuietQueueIsAnError) {
    EXPECT_THAT(try_record("absent", "--last=1m").output, HasSubstr("\"absent\" does not exist"));
    const app::Finished quiet = try_record("absent", "--duration=1ms");
    EXPECT_EQ(WEXITSTATUS(quiet.status), 1);
    EXPECT_THAT(quiet.output, HasSubstr("received no messages"));
}

TEST_F(Replay, AbRunsAFileThatWindowsHasSaved) {
    std::ofstream file(path("windows"));
    file << kUtf8Bom;
    for (const char c : kAwkward) {
        file << (c == '\n' ? "\r" : "") << c;
    }
    file.close();
    const auto report = bench_report({"ab", "--replay", path("windows"), "--speed=0.5",
                                      "--rounds=2", "--grace=1m", "--report", path("report.html")});
    const auto result = report.root()["workloads"].at(0)["cases"].at(0);
    EXPECT_EQ(result["partitions"].integer(), 53);
    for (const char* side : {"a", "b"}) {
        EXPECT_EQ(result[side]["reason"].string(), "");
        EXPECT_EQ(result[side]["rounds"].size(), 2U);
        EXPECT_GT(result[side]["verified"].integer(), 2 * 8);
    }
    for (const auto& [argument, error] : {std::pair{"--speed=0", "--speed must be"},
                                          {"--duration=1s", "--duration"},
                                          {"--set=rate=5", "does not apply to a replay"}}) {
        const auto finished = run_bench({"ab", "--replay", path("windows"), argument});
        EXPECT_EQ(WEXITSTATUS(finished.status), 2) << argument;
        EXPECT_THAT(finished.output, HasSubstr(error));
    }
}

} // namespace
} // namespace queen::bench::replay
