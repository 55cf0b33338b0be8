#include "ab/analysis.hpp"
#include "ab/charts.hpp"
#include "ab/report.hpp"
#include "bench/program.hpp"
#include "harness/temp_directory.hpp"
#include "support/paths.hpp"

#include <gmock/gmock.h>
#include <sys/wait.h>

#include <filesystem>
#include <fstream>
#include <random>

namespace queen::bench::ab {
namespace {

using testing::HasSubstr;
using testing::Not;
using Samples = std::vector<double>;

/// A case at a fixed rate in which the sides differ only in their CPU time.
Case with_cpu(const Samples& a, const Samples& b, std::int64_t partitions = 1'000) {
    Case test{.workload = {.name = "w", .partitions = partitions, .rate = 100}};
    for (const std::size_t side : {0U, 1U}) {
        for (const double cpu : side == 0 ? a : b) {
            test.outcomes[side].rounds.push_back(
                {.seconds = 100, .traffic_seconds = 10, .messages = 1'000, .broker_cpu = cpu});
        }
    }
    return test;
}

Experiment experiment_of(std::vector<Case> cases) {
    return {.sides = {Side{"old"}, Side{"new"}}, .series = {{"partitions", std::move(cases)}}};
}

std::string verdict(std::vector<Case> cases) {
    return overall_verdict(experiment_of(std::move(cases)));
}

TEST(AbEstimate, TheIntervalCoversTheTrueRatioIn95PercentOfRuns) {
    std::mt19937_64 random(1);
    std::lognormal_distribution<double> noise(0, 0.2);
    int covered = 0;
    for (int run = 0; run < 2'000; ++run) {
        PairedSamples pairs;
        for (int round = 0; round < 6; ++round) {
            const double machine = noise(random);
            const double a = machine * noise(random);
            pairs.add(a, 3 * machine * noise(random));
        }
        const Estimate ratio = pairs.ratio().value();
        covered += ratio.low < 3 && 3 < ratio.high;
    }
    EXPECT_NEAR(covered, 1'900, 35);
}

TEST(AbVerdict, PairingCancelsNoiseThatAffectsBothSides) {
    EXPECT_EQ(verdict({with_cpu({3, 30, 9}, {2, 20, 6})}),
              "new is better: 1.5× lower CPU per message");
}

TEST(AbVerdict, ATinyDifferenceIsNoneAndAnUncertainOneIsUndecided) {
    EXPECT_EQ(verdict({with_cpu({1, 3, 2}, {4, 2, 3}), with_cpu({100, 100}, {102, 102})}),
              "no difference in 1 of 2 cases; undecided in 1");
}

TEST(AbVerdict, ASideThatFallsBehindCannotWinOnCpu) {
    Case test = with_cpu({9, 9}, {1, 1});
    for (Round& round : test.outcomes[1].rounds) {
        round.traffic_seconds *= 2;
    }
    EXPECT_EQ(verdict({test}),
              "old is better: 2× higher throughput, but 9× higher CPU per message");
    test.outcomes[1].status = Status::too_slow;
    EXPECT_EQ(verdict({test}), "old is better: new was too slow");
}

TEST(AbReport, NamesASideThatMissedTheOfferedRate) {
    Case test = with_cpu({1, 1}, {1, 1});
    for (Round& round : test.outcomes[1].rounds) {
        round.messages = 800;
    }
    const auto notes = notes_on(experiment_of({test}), test);
    EXPECT_THAT(notes.at(0), Not(HasSubstr("missed")));
    EXPECT_THAT(notes.at(1), HasSubstr("missed the offered rate of 100 msg/s"));
}

TEST(AbVerdict, NamesWhatTheWinnerLoses) {
    Case test = with_cpu({10, 10}, {12, 12});
    test.workload.noisy_partitions = 1;
    for (const std::size_t side : {0U, 1U}) {
        for (Round& round : test.outcomes[side].rounds) {
            round.p99_ms = side == 0 ? 280 : 10;
        }
    }
    EXPECT_EQ(verdict({test}), "new is better: 28× lower p99 latency of other customers, but 20% "
                               "higher CPU per message");
}

TEST(AbReport, WarnsOfABusyMachine) {
    Case test = with_cpu({1, 1}, {1, 1});
    test.load = {.average = 1.5, .others_percent = 40};
    EXPECT_THAT(html_report(experiment_of({test})),
                HasSubstr("other processes used 40% of the CPUs, so repeat the run"));
    Case won = with_cpu({2, 2.01}, {1, 1.01});
    won.load = test.load;
    EXPECT_EQ(verdict({won}), "undecided: the machine was busy, so repeat the run");
    won.outcomes[0].status = Status::too_slow;
    EXPECT_EQ(verdict({won}), "undecided: the machine was busy, so repeat the run");
    EXPECT_THAT(verdict({won, test}), HasSubstr("the machine was busy"));
}

TEST(AbReport, SweepsAreComparedWithTheTargets) {
    auto experiment =
        experiment_of({with_cpu({2, 2}, {1, 1}), with_cpu({3, 3}, {8, 8}, 1'000'000)});
    Series& sweep = experiment.series.front();
    EXPECT_THAT(scaling_of(experiment, sweep).at(0).text,
                HasSubstr("at 1,000,000 partitions is 1.5× that at 1,000"));
    sweep.cases.back().idle_consumers = 5'000;
    EXPECT_THAT(scaling_of(experiment, sweep).at(1).text,
                HasSubstr("8% of a core in the broker, 4× the"));
}

TEST(AbReport, NamesStayTextAndMissingValuesAreLabelled) {
    auto experiment = experiment_of({with_cpu({1, 2}, {90, 99}), with_cpu({1, 2}, {}, 5'000)});
    Series& sweep = experiment.series.front();
    experiment.sides[1].label = sweep.cases.front().workload.name = "../<b>";
    sweep.cases.back().outcomes[1] = {Status::too_slow, "<b>"};
    EXPECT_THAT(html_report(experiment), AllOf(HasSubstr("&lt;b&gt;"), Not(HasSubstr("<b>"))));
    const std::vector<Chart> charts = charts_of(experiment, sweep);
    ASSERT_EQ(charts.size(), 7U);
    for (const Chart& chart : charts) {
        EXPECT_THAT(chart.file_name, Not(HasSubstr("/")));
        EXPECT_THAT(chart.svg,
                    AllOf(HasSubstr("too slow"), Not(testing::ContainsRegex("nan|inf"))));
    }
}

TEST(AbReport, NumbersHaveThreeSignificantDigits) {
    for (const auto& [value, text] : {std::pair{0.0, "0"},
                                      {0.01234, "0.0123"},
                                      {10, "10"},
                                      {99.99, "100"},
                                      {999.7, "1,000"},
                                      {1234567, "1,234,567"}}) {
        EXPECT_EQ(format_number(value), text);
    }
}

class AbProgram : public testing::Test {
protected:
    /// @return the first case of the JSON report
    json::Value run(std::vector<std::string> arguments) {
        arguments.insert(arguments.begin(),
                         {"ab", "--rounds=2", "--duration=200ms", "--report", page});
        report.emplace(bench_report(std::move(arguments)));
        return report->root()["workloads"].at(0)["cases"].at(0);
    }

    static double mean(json::Value estimate) {
        return std::stod(std::string(estimate["value"].raw_number()));
    }

    const test::TempDirectory directory;
    const std::string page = directory.path() + "/report.html";
    std::optional<json::Document> report;
};

TEST_F(AbProgram, ComparesAShippedSourceWithALibrary) {
    const std::string library = directory.path() + "/my source.so";
    std::filesystem::copy_file(build_path("plugins/sqlscan.so"), library);
    const auto result =
        run({"--b", library, "--b-options", "hints: 1", "--partitions=500", "--grace=1m",
             "--set=noisy_partitions=10,statistics.interval=1h", "--charts", directory.path()});
    for (const char* side : {"a", "b"}) {
        ASSERT_EQ(result[side]["reason"].string(), "");
        EXPECT_EQ(result[side]["rounds"].size(), 2U);
        EXPECT_GT(result[side]["verified"].integer(),
                  300); // 100 noisy ones in each of three bursts
    }
    EXPECT_GT(mean(result["metrics"]["scans"]["b"]), 0);
    EXPECT_GT(mean(result["metrics"]["empty-poll"]["b"]), 0);
    EXPECT_GT(mean(result["metrics"]["highest-rate"]["a"]), 0);
    EXPECT_TRUE(result["load"]["othersPercent"].is(json::Kind::number));
    const json::Value b = report->root()["b"];
    EXPECT_EQ(b["id"].string(), "queen.sqlscan");
    EXPECT_NE(b["version"].string(), "");
    EXPECT_EQ(b["effectiveOptions"]["hints"].string(), "1");
    EXPECT_EQ(b["effectiveOptions"]["scan_every"].string(), "1s");
    EXPECT_EQ(b["brokerOptions"]["statistics.interval"].string(), "1h");
    std::ifstream file(page);
    EXPECT_THAT(std::string(std::istreambuf_iterator<char>(file), {}),
                HasSubstr("hotlist vs. my source"));
    EXPECT_GT(std::filesystem::file_size(directory.path() + "/partitions.svg"), 0U);
}

TEST_F(AbProgram, ACaseThatNeverDeliversEndsAndTheNextOneRuns) {
    const std::string file = directory.path() + "/workloads.yaml";
    std::ofstream(file) << "stuck: {producers: 1, rate: 100, consumers: 1, "
                           "queue_options: {delayedProcessing: 3600}}";
    const auto stuck = run({"--file", file, "--workload=stuck", "--idle=10", "--grace=20ms"});
    EXPECT_EQ(stuck["a"]["status"].string(), "too slow");
    EXPECT_EQ(stuck["verdict"].string(), "no result: neither side completed");
    const auto idle = report->root()["workloads"].at(1)["cases"].at(0);
    EXPECT_EQ(idle["a"]["rounds"].size(), 2U);
    EXPECT_EQ(idle["b"]["rounds"].size(), 2U);
}

TEST_F(AbProgram, TheBrokerValidatesItsOwnOptions) {
    const auto finished =
        run_bench({"ab", "--set=rate=10,statistics.interval=soon", "--report", page});
    EXPECT_EQ(WEXITSTATUS(finished.status), 1);
    EXPECT_THAT(finished.output, testing::ContainsRegex("statistics.interval: .* is not valid"));
}

TEST_F(AbProgram, BadArgumentsAreRejectedBeforeAnythingRuns) {
    for (const auto& [argument, error] : {std::pair{"--b=./missing.so", "is not a file"},
                                          {"--a-options=shards=4", "KEY: VALUE"},
                                          {"--a-options=x: [", "--a-options"},
                                          {"--workload=push-1", "needs producers, consumers"},
                                          {"--partitions=1k", "integers from 1 to"},
                                          {"--speed=2", "needs --replay"},
                                          {"--replay=missing", "cannot be read"},
                                          {"--duration=1h", "raise --rounds"},
                                          {"--report=missing/r.html", "cannot write"}}) {
        const auto finished = run_bench({"ab", argument});
        EXPECT_EQ(WEXITSTATUS(finished.status), 2) << argument;
        EXPECT_THAT(finished.output, HasSubstr(error));
    }
}

} // namespace
} // namespace queen::bench::ab
