#include "bench/program.hpp"
#include "harness/broker_process.hpp"
#include "load/traffic.hpp"
#include "support/postgres.hpp"

#include <gmock/gmock.h>
#include <sys/wait.h>

#include <fstream>

namespace queen::bench {
namespace {

using namespace std::chrono_literals;

double number(json::Value value) {
    return std::stod(std::string(value.raw_number()));
}

class RunningBroker : public testing::Test {
protected:
    std::string sql(const std::string& text) const { return postgres.execute(database, text); }

    test::TestPostgres& postgres = test::TestPostgres::shared();
    const std::string database = postgres.create_installed_database();
    test::TempDirectory directory;
    test::BrokerProcess broker{
        {.config = "database: {url: \"" + postgres.conninfo(database) + "\"}",
         .data_directory = directory.path()}};
};

TEST(BenchProgram, TheSuiteVerifiesEveryRowAndMeasuresItsBaselines) {
    const auto report = bench_report({"suite", "--duration", "50ms", "--set", "partitions=20"});
    EXPECT_GT(number(report.root()["unit"]), 0);
    const json::Value rows = report.root()["rows"];
    ASSERT_EQ(rows.size(), 17U);
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const json::Value measurement = rows.at(i)["measurement"];
        EXPECT_EQ(measurement["clean"].boolean(), true);
        EXPECT_GT(number(measurement["verification"]["verified"]), 20);
        if (const auto name = measurement["name"].string();
            name.starts_with("push") || name.starts_with("pop")) {
            EXPECT_GT(number(rows.at(i)["sqlLimitPerSecond"]), 0);
        }
    }
}

TEST(BenchProgram, InstructionsCountsBothServersForEachRequest) {
    const auto report = bench_report({"instructions", "--rows", "latency-pop", "--requests", "20"});
    const json::Value row = report.root().at(0);
    EXPECT_EQ(number(row["requestsPerMessage"]), 2);
    EXPECT_GT(number(row["broker"]), 10'000);
    EXPECT_GT(number(row["postgres"]), number(row["broker"]));
}

TEST(BenchProgram, RatiosRunsEveryDeduplicationCase) {
    const auto report = bench_report(
        {"ratios", "--rows", "dedup", "--window", "1000", "--pushes", "4", "--duration", "1m"});
    const json::Value cases = report.root().at(0)["cases"];
    ASSERT_EQ(cases.size(), 4U);
    for (std::size_t i = 0; i < cases.size(); ++i) {
        EXPECT_EQ(cases.at(i)["count"].integer(), 4);
    }
}

TEST(BenchProgram, AWorkloadFileMayHaveCrLineEndings) {
    const test::TempDirectory directory;
    const std::string path = directory.path() + "/workloads.yaml";
    std::ofstream(path) << "# comment\rmine:\r  producers: 1\r  duration: 3m\r";
    EXPECT_THAT(run_bench({"load", "--list", "--file", path}).output,
                testing::ContainsRegex("mine +3m"));
}

TEST(BenchProgram, AUsageErrorExitsWithStatus2) {
    const auto finished = run_bench({"load", "--rows", "push-2"});
    EXPECT_EQ(WEXITSTATUS(finished.status), 2);
    EXPECT_THAT(finished.output, testing::HasSubstr("unknown workload"));
}

TEST_F(RunningBroker, EveryGroupOfEveryStageIsVerifiedAndTheQueuesAreDeleted) {
    const auto report = bench_report(
        {"load", "--url", "http://127.0.0.1:" + std::to_string(broker.port()), "--rows", "pipeline",
         "--duration", "200ms", "--set", "partitions=10,groups=2,rate=2000,zipf=1"});
    const json::Value result = report.root().at(0);
    const double due = number(result["latencyMs"]["push"]["count"]);
    EXPECT_GE(due, 4); // every scheduled push has a latency, however slow the machine is
    const double pushed = 100 * (due - number(result["unsentPushes"]));
    EXPECT_EQ(number(result["verification"]["verified"]), (10 + pushed) * 4 * 2);
    EXPECT_EQ(sql("SELECT count(*) FROM queen.queues"), "0");
}

TEST_F(RunningBroker, TheTitleHasTheRateThatWasSet) {
    EXPECT_THAT(
        run_bench({"load", "--url", "http://127.0.0.1:" + std::to_string(broker.port()), "--rows",
                   "pipeline", "--duration", "50ms", "--set", "partitions=10,rate=2000"})
            .output,
        testing::HasSubstr("partitions (2000 messages/s offered)"));
}

TEST_F(RunningBroker, MessagesThatAGroupSkipsAreReportedAsLost) {
    Traffic traffic({.duration = 1s, .backlog_per_second = 30, .backlog_segment = 10},
                    {Endpoint::loopback(broker.port())}, 1, 5s);
    traffic.prepare();
    sql("UPDATE queen.log_consumers SET committed = committed + 7");
    const Verification verification = traffic.verify();
    EXPECT_EQ(verification.lost, 7);
    EXPECT_EQ(verification.verified, 1 + 30 - 7);
}

} // namespace
} // namespace queen::bench
