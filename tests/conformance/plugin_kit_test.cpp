// `queenctl plugin new` and `queenctl plugin test`, run as a vendor runs them.
#include "app/embedded/child_process.hpp"
#include "harness/api.hpp"
#include "harness/broker_process.hpp"
#include "support/paths.hpp"
#include "support/postgres.hpp"

#include <gmock/gmock.h>
#include <sys/wait.h>

namespace queen {
namespace {

using testing::HasSubstr;

class PluginKit : public testing::Test {
protected:
    /// Runs a command in the test's directory, checks its exit status and returns its output.
    std::string shell(const std::string& command, int status = 0) const {
        const auto finished =
            app::run({.arguments = {"/bin/sh", "-ec", "cd \"$0\"; PATH=\"$1:$PATH\"; " + command,
                                    directory_.path(), build_path("bin")},
                      .environment = {"FIXTURES=" + build_path("fixtures")}})
                .value();
        EXPECT_EQ(finished.status, W_EXITCODE(status, 0)) << command << "\n" << finished.output;
        return finished.output;
    }

    /// Creates and builds a project, runs its tests and checks its configuration.
    void expect_working_project(const std::string& name, const std::string& flags) const {
        shell("queenctl plugin new " + name + " " + flags + "; cd " + name +
              "; cmake -B build -G Ninja -DCMAKE_BUILD_TYPE=None " QUEEN_VENDOR_FLAGS
              "; cmake --build build; ctest --test-dir build --no-tests=error --output-on-failure"
              "; HOME=$PWD queenctl config check queen.yaml");
    }

    test::TempDirectory directory_;
};

TEST_F(PluginKit, ANewProjectBuildsAndPasses) {
    expect_working_project("by-prefix", "");
    EXPECT_THAT(
        shell("cd by-prefix/build; cpack; dpkg-deb --contents queen-plugin-by-prefix_*.deb"),
        HasSubstr("./usr/lib/queen/plugins/by-prefix.so"));
    EXPECT_LT(std::stoi(shell("wc -l < by-prefix/plugin.cpp")), 40);
    EXPECT_THAT(shell("queenctl plugin test by-prefix/build/by-prefix.so --partitions urgent-1"),
                HasSubstr("com.example.by-prefix passed 30 of 30 checks"));
}

TEST_F(PluginKit, NewTimerAndMeshProjectsBuildAndPass) {
    expect_working_project("driver", "--kind timers");
    expect_working_project("link", "--kind mesh");
}

TEST_F(PluginKit, NewProjectsInCBuildAndPass) {
    for (const std::string kind : {"candidates", "timers", "mesh"}) {
        expect_working_project("my-" + kind, "--language c --kind " + kind);
        EXPECT_THAT(shell("cd my-" + kind + "; ls plugin.*; queenctl plugin inspect build/*.so"),
                    testing::AllOf(testing::StartsWith("plugin.c\n"), HasSubstr("queen." + kind)));
    }
    shell("queenctl plugin test my-candidates/build/*.so --options 'prefix: customer'");
}

TEST_F(PluginKit, NewRejectsAnUnknownKindOrLanguage) {
    EXPECT_THAT(shell("queenctl plugin new a --kind timer", 2),
                HasSubstr("candidates|timers|mesh"));
    EXPECT_THAT(shell("queenctl plugin new a --language go", 2), HasSubstr("c++|c"));
    shell("test ! -e a");
}

TEST_F(PluginKit, NewOverwritesNothingAndRejectsInvalidNames) {
    shell("mkdir mine; echo precious > mine/plugin.cpp");
    for (const std::string name : {"mine", "''", "mine/x", "'a b'", "1st", "all"}) {
        shell("queenctl plugin new " + name, 2);
    }
    EXPECT_EQ(shell("ls -d */; cat mine/*"), "mine/\nprecious\n");
}

TEST_F(PluginKit, ReportsASourceThatStopsWorking) {
    const std::string command =
        "queenctl plugin test \"$FIXTURES/faulty.so\" --filter sustained --options ";
    EXPECT_THAT(shell(command + "'then: stall'", 1), HasSubstr("undelivered after"));
    EXPECT_THAT(shell(command + "'then: throw'", 1), HasSubstr("violations: error_return="));
    EXPECT_THAT(shell(command + "'then: exit'", 1), HasSubstr("exited with status 0"));
    EXPECT_THAT(shell(command + "'then: die' --json", 1),
                HasSubstr(R"json("passed":false,"failures":["crashed: Killed in take()"])json"));
}

TEST_F(PluginKit, TheBrokerServesAndCountsWhatAStalledSourceNeverOffers) {
    auto& server = test::TestPostgres::shared();
    const test::BrokerProcess broker(
        {.config = "database: {url: " +
                   json::quoted(server.conninfo(server.create_installed_database())) +
                   "}\n"
                   "pop: {starvation_limit: 200ms}\ncandidates: {default: faulty}\n"
                   "plugins: [{name: faulty, options: {then: stall, after: 0s}, path: " +
                   json::quoted(build_path("fixtures/faulty.so")) + "}]\n",
         .data_directory = directory_.path() + "/data"});
    test::Api api(broker.port());
    api.pop("q", "wait=false"); // a group's first pop would fall back to a scan
    api.push_ids("q", "p", {"starved"});
    EXPECT_THAT(api.pop("q", "wait=true&timeout=20000").ids(), testing::ElementsAre("starved"));
    EXPECT_THAT(api.http.get("/metrics/prometheus").body,
                HasSubstr("queen_candidates_starved_total{source=\"faulty\"} 1\n"));
    EXPECT_THAT(api.http.get("/api/v1/system/candidates").body, HasSubstr(R"("starved":1,)"));
}

TEST_F(PluginKit, ConfigShowPrintsListOptions) {
    shell("queenctl plugin new mine");
    EXPECT_THAT(shell("HOME=$PWD queenctl config show mine/queen.yaml"),
                HasSubstr(R"(["urgent-"])"));
}

TEST_F(PluginKit, ExplainsWhyAPluginCannotBeTested) {
    EXPECT_THAT(shell("queenctl plugin test absent", 1), HasSubstr("absent"));
    EXPECT_THAT(shell("queenctl plugin test meshpg", 1), HasSubstr("--database"));
    const std::string ranked = "queenctl plugin test ranked ";
    EXPECT_THAT(shell(ranked + "--options 'order: new'", 1), HasSubstr("not a valid order"));
    EXPECT_THAT(shell(ranked + "--options order=fair", 2), HasSubstr("name: value"));
    EXPECT_THAT(shell(ranked + "--filter typo", 2), HasSubstr("matches no check"));
}

TEST_F(PluginKit, TheDatabaseMeshPasses) {
    const std::string conninfo = test::TestPostgres::shared().conninfo();
    EXPECT_THAT(shell("queenctl plugin test meshpg --database \"" + conninfo + '"'),
                HasSubstr("passed 15 of 15 checks"));
}

} // namespace
} // namespace queen
