#include "base/json/json.hpp"
#include "command_line.hpp"
#include "harness/temp_directory.hpp"
#include "support/paths.hpp"

#include <gmock/gmock.h>

#include <filesystem>
#include <fstream>
#include <sstream>

namespace queen::ctl::testing {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

/// A settings file that goes away with the test.
class ConfigCommands : public ::testing::Test {
protected:
    ConfigCommands()
        : path_(::testing::TempDir() + "queenctl-" +
                ::testing::UnitTest::GetInstance()->current_test_info()->name() + ".yaml") {}
    ~ConfigCommands() override { std::filesystem::remove(path_); }
    void write(const std::string& text) const { std::ofstream(path_) << text; }
    std::string path_;
};

TEST_F(ConfigCommands, CheckPrintsEveryFaultAndFails) {
    write("listen: 1\nlogg: {}\n");
    const Outcome outcome = command_line({"config", "check", path_});
    EXPECT_EQ(outcome.exit, Exit::failed);
    EXPECT_EQ(outcome.out, "");
    EXPECT_EQ(std::count(outcome.err.begin(), outcome.err.end(), '\n'), 2);
    EXPECT_THAT(outcome.err, HasSubstr(path_ + ":1:9: listen: "));
    EXPECT_THAT(outcome.err, HasSubstr(path_ + ":2:1: logg: is unknown; did you mean log?"));
}

TEST_F(ConfigCommands, CheckAcceptsAndWarnsWithoutTheEnvironment) {
    write("listen: 0.0.0.0:80\nauth: {enabled: false, secret: s}\n");
    const Outcome outcome = command_line({"config", "check", path_}, "", {{"PORT", "nonsense"}});
    EXPECT_EQ(outcome.exit, Exit::ok) << outcome.err;
    EXPECT_EQ(outcome.out, path_ + ": no errors\n");
    EXPECT_THAT(outcome.err, HasSubstr("warning: " + path_ + ":2:32: auth.secret: has no effect"));
    EXPECT_EQ(command_line({"config", "check"}).exit, Exit::usage);
    EXPECT_EQ(command_line({"config", "check", "/nowhere"}).exit, Exit::failed);
}

TEST_F(ConfigCommands, CheckAppliesTheEnvironmentOnRequest) {
    write("auth: {enabled: true}\ndatabase: postgres://localhost/x\n");
    const settings::Environment env{{"HOME", "/"}, {"JWT_SECRET", std::string(32, 's')}};
    EXPECT_EQ(command_line({"config", "check", path_}, "", env).exit, Exit::failed);
    EXPECT_EQ(command_line({"config", "check", "--environment", path_}, "", env).exit, Exit::ok);
}

TEST_F(ConfigCommands, FusionShardsApplyToTheHotListUnlessTheyAreOutOfRange) {
    write("database: postgres://localhost/x\n");
    const auto check = [&](const std::string& shards) {
        const settings::Environment env{{"HOME", "/"}, {"QUEEN_V2_FUSION_SHARDS", shards}};
        const Outcome outcome = command_line({"config", "check", "--environment", path_}, "", env);
        EXPECT_EQ(outcome.exit, Exit::ok) << outcome.err;
        return outcome.err;
    };
    EXPECT_THAT(check("4"), testing::Not(HasSubstr("QUEEN_V2_FUSION_SHARDS")));
    EXPECT_THAT(check("1000"), HasSubstr("QUEEN_V2_FUSION_SHARDS: has no effect"));
}

TEST_F(ConfigCommands, CheckValidatesTheDataDirectoryWithoutChangingIt) {
    write("data: " + path_ + "/data\n");
    EXPECT_EQ(command_line({"config", "check", path_}).err,
              "data: " + path_ + " is not a directory\n");
    EXPECT_EQ(command_line({"config", "check", "--other-host", path_}).exit, Exit::ok);

    const test::TempDirectory directory;
    const auto data = directory.path() + "/data";
    write("data: " + data + "\n");
    EXPECT_EQ(command_line({"config", "check", "--environment", path_}).err, "");
    EXPECT_FALSE(std::filesystem::exists(data));

    // PostgreSQL's user needs access only to the target of a link.
    const auto closed = directory.path() + "/closed";
    std::filesystem::create_directory(closed);
    std::filesystem::permissions(closed, std::filesystem::perms::owner_all);
    std::filesystem::create_symlink(directory.path(), closed + "/link");
    write("data: " + closed + "/link/data\n");
    EXPECT_EQ(command_line({"config", "check", "--environment", path_}).err, "");

    std::filesystem::create_directories(data + "/postgres");
    const Outcome outcome = command_line({"config", "check", "--environment", path_});
    EXPECT_EQ(outcome.exit, Exit::failed);
    EXPECT_THAT(outcome.err, HasSubstr("is not a PostgreSQL cluster"));
    EXPECT_EQ(command_line({"config", "check", path_}).err, "warning: " + outcome.err);
}

TEST_F(ConfigCommands, CheckJudgesThePluginsThatAreThere) {
    const std::string folders = "plugin_folders: [" + build_path("plugins") + "]\n";
    write(folders +
          "plugins:\n  - {name: sqlscan, path: sqlscan.so, options: {hints: 0, hitns: 1}}\n"
          "  - {name: text, path: " +
          path_ + "}\ncandidates: {default: sqlscan}\n");
    const Outcome outcome = command_line({"config", "check", path_});
    EXPECT_EQ(outcome.exit, Exit::failed);
    EXPECT_EQ(outcome.out, "");
    EXPECT_THAT(outcome.err, HasSubstr(path_ + ":3:56: plugin 'sqlscan': hints"));
    EXPECT_THAT(outcome.err, HasSubstr(path_ + ":3:59: plugin 'sqlscan': hitns"));
    EXPECT_THAT(outcome.err, HasSubstr(path_ + ":4:12: plugin 'text': " + path_ + " is not a"));

    write(folders + "plugins:\n  - {name: mine, path: mine.so}\ncandidates: {default: mine}\n");
    EXPECT_EQ(command_line({"config", "check", path_}).exit, Exit::failed);
    const Outcome elsewhere = command_line({"config", "check", "--other-host", path_});
    EXPECT_EQ(elsewhere.exit, Exit::ok);
    EXPECT_THAT(elsewhere.err,
                HasSubstr("warning: " + path_ + ":3:12: plugin 'mine': mine.so was not found in"));
}

TEST_F(ConfigCommands, ShowPrintsValuesAndSourcesAndNoSecret) {
    write("database: postgres://joe:hunter2@db/x\n");
    const settings::Environment env{{"HOME", "/home/ada"}, {"HOSTNAME", "alpha"}, {"PORT", "7000"}};
    const Outcome table = command_line({"config", "show", path_}, "", env);
    EXPECT_EQ(table.exit, Exit::ok) << table.err;
    EXPECT_THAT(table.out, HasSubstr("user=joe password=*** dbname=x host=db"));
    EXPECT_THAT(table.out, Not(HasSubstr("hunter2")));
    EXPECT_THAT(table.out, ::testing::ContainsRegex("listen +127.0.0.1:7000 .*environment PORT\n"));
    const Outcome outcome = command_line({"config", "show", path_, "--json"}, "", env);
    const auto document = json::Document::parse(outcome.out);
    ASSERT_TRUE(document.has_value()) << outcome.out;
    EXPECT_EQ(document->root().at(0)["option"].string(), "listen");
    EXPECT_EQ(document->root().at(0)["value"].string(), "127.0.0.1:7000");
    EXPECT_EQ(document->root().at(0)["source"].string(), "environment PORT");
    EXPECT_THAT(outcome.out, Not(HasSubstr("hunter2")));
    EXPECT_EQ(command_line({"config", "show"}, "", {{"HOME", "/"}, {"PORT", "x"}}).exit,
              Exit::failed);
}

TEST_F(ConfigCommands, SchemaIsJsonAndDefaultIsTheShippedFile) {
    EXPECT_TRUE(json::Document::parse(command_line({"config", "schema"}).out).has_value());
    std::ifstream in(source_path("config/queen.yaml"));
    const std::string shipped{std::istreambuf_iterator<char>(in), {}};
    EXPECT_EQ(command_line({"config", "default"}).out, shipped);
}

} // namespace
} // namespace queen::ctl::testing
