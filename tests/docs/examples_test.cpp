// Runs the manual's shell commands and checks its configuration examples.
#include "docs/manual.hpp"
#include "harness/api.hpp"
#include "harness/broker_process.hpp"
#include "harness/sql_session.hpp"
#include "harness/temp_directory.hpp"
#include "support/paths.hpp"
#include "support/postgres.hpp"

#include <Poco/String.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <numeric>

namespace queen::docs {
namespace {

using testing::HasSubstr;

std::string concatenate(const std::vector<std::string>& blocks) {
    return std::accumulate(blocks.begin(), blocks.end(), std::string());
}

class ManualExamples : public testing::Test {
protected:
    /// Runs a script in the test's directory. The first failing command ends it.
    app::Finished shell(const std::string& script) const {
        return app::run({.arguments = {"/bin/bash", "-euo", "pipefail", "-c",
                                       "cd \"$0\"\nPATH=\"$1:$PATH\"\n" + script, directory_.path(),
                                       build_path("bin")}})
            .value();
    }

    std::string data_directory() const { return directory_.path() + "/data"; }

    void write(const std::string& name, const std::string& text) const {
        std::ofstream(directory_.path() + "/" + name) << text;
    }

    /// Starts a broker and expects the page's `sh` blocks to print its `text` blocks.
    void follow(const std::string& page, const std::string& config) const {
        const test::BrokerProcess broker({.config = config, .data_directory = data_directory()});
        const std::string address = "127.0.0.1:" + std::to_string(broker.port());
        const std::string commands = concatenate(code_blocks(page, "sh"));
        ASSERT_NE(commands, "");

        const auto result =
            shell("export PYTHONDONTWRITEBYTECODE=1 QUEEN_URL=http://" + address + "\n" +
                  Poco::replace(commands, "127.0.0.1:6632", address.c_str()));
        EXPECT_TRUE(result.succeeded());
        EXPECT_EQ(result.output, concatenate(code_blocks(page, "text")));
    }

private:
    test::TempDirectory directory_;
};

TEST_F(ManualExamples, ReadmeCommandsPrintTheOutputShown) {
    follow(pages().at("README.md"), "");
}

TEST_F(ManualExamples, TutorialWorksBeforeAndAfterSwappingTheStrategy) {
    const std::string& tutorial = pages().at("docs/tutorial.md");
    ASSERT_TRUE(shell("ln -s " + source_path("clients")).succeeded());
    follow(tutorial, "");
    SCOPED_TRACE("after the restart");
    follow(tutorial, code_blocks(tutorial, "yaml").at(0));
}

TEST_F(ManualExamples, WorkersPageQuotesItsExamplesExactly) {
    const std::string& page = pages().at("docs/workers/README.md");
    const auto sources =
        shell("ln -s " + source_path("examples") + "; cat examples/workers/*.{py,mjs}");
    for (const std::string language : {"python", "js"}) {
        for (const std::string& code : code_blocks(page, language)) {
            EXPECT_THAT(sources.output, HasSubstr(code));
        }
    }
}

TEST_F(ManualExamples, WorkerWithoutALibraryPrintsTheOutputShown) {
    follow(pages().at("docs/workers/any-language.md"), "");
}

TEST_F(ManualExamples, SignUpEnqueuesOnlyIfItsTransactionCommits) {
    auto& server = test::TestPostgres::shared();
    const std::string database = server.create_database();
    const test::BrokerProcess broker(
        {.config = "database: {url: \"" + server.conninfo(database) + "\"}",
         .data_directory = data_directory()});
    server.execute(database, "CREATE TABLE users (email text PRIMARY KEY)");
    // psycopg is installed for Debian's Python.
    const std::string sign_up = "/usr/bin/python3 " + source_path("examples/workers/sign_up.py") +
                                " \"" + server.conninfo(database) + "\" ada@example.com";
    EXPECT_TRUE(shell(sign_up).succeeded());
    EXPECT_THAT(shell(sign_up).output, HasSubstr("UniqueViolation"));
    test::SqlSession(server.conninfo(database))
        .wait_for("not exists (select from queen.log_staged)");
    EXPECT_THAT(
        test::Api(broker.port()).pop("mail", "wait=true").messages,
        testing::ElementsAre(testing::Field(&test::Message::data, R"({"to": "ada@example.com"})")));
}

TEST_F(ManualExamples, YamlExamplesPassConfigCheckAndKeepTheTimerDriver) {
    // The files that the examples refer to. Checking a configuration opens no connection.
    write("database-url", "host=localhost dbname=queen\n");
    write("payload.key", std::string(64, 'a') + "\n");
    write("token.secret", std::string(64, 'd') + "\n");
    write("other.keys", std::string(64, 'b') + "\n" + std::string(64, 'c') + "\n");
    ASSERT_TRUE(shell("openssl req -x509 -newkey ed25519 -noenc -subj /CN=queen -keyout server.key "
                      "-out server.crt && cp server.crt clients.crt")
                    .succeeded());
    int checked = 0;
    for (const auto& [path, page] : pages()) {
        if (path != "README.md" && !path.starts_with("docs/")) {
            continue;
        }
        for (const std::string& yaml : code_blocks(page, "yaml")) {
            SCOPED_TRACE(path + "\n" + yaml);
            write("example.yaml", yaml);
            const auto result = shell("queenctl config check --other-host example.yaml");
            EXPECT_TRUE(result.succeeded()) << result.output;
            if (!matches(yaml, "^plugins:").empty()) {
                EXPECT_THAT(yaml, HasSubstr("timers.so"));
            }
            ++checked;
        }
    }
    EXPECT_GT(checked, 0);
}

TEST_F(ManualExamples, InspectFindsShippedPluginsByFileName) {
    for (const std::string name : {"hotlist", "sqlscan", "fairshare", "ranked", "limits", "sticky",
                                   "script", "timers", "mesh", "meshpg"}) {
        EXPECT_EQ(shell("queenctl plugin inspect " + name + ".so --json | jq -r .id").output,
                  "queen." + name + "\n");
    }
}

TEST_F(ManualExamples, InspectNeverSubstitutesAShippedPluginForALocalFile) {
    EXPECT_EQ(shell("queenctl plugin inspect ./mesh.so --json | jq .fits").output, "false\n");
    write("mesh.so", "not a library");
    EXPECT_EQ(shell("queenctl plugin inspect mesh.so --json | jq .fits").output, "false\n");
}

} // namespace
} // namespace queen::docs
