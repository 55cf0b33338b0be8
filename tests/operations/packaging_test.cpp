// Compares the files in packaging/ with the programs that they are shipped with.
#include "app/embedded/child_process.hpp"
#include "base/text/text_input.hpp"
#include "harness/api.hpp"
#include "harness/broker_process.hpp"
#include "metrics/families.hpp"
#include "project/pattern.hpp"
#include "support/exposition.hpp"
#include "support/paths.hpp"
#include "support/postgres.hpp"

#include <gmock/gmock.h>
#include <yaml-cpp/yaml.h>

#include <set>

namespace queen::test {
namespace {

using namespace ::testing;
using project::Match;
using project::matches;

const std::string kPackaging = source_path("packaging/");

const metrics::Family* family_of(const std::string& series) {
    for (const metrics::Family* family : metrics::all_families()) {
        const bool histogram = family->kind == metrics::Kind::histogram;
        if (series == std::string(family->name) + (histogram ? "_bucket" : "")) {
            return family;
        }
    }
    return nullptr;
}

/// Checks the metrics and labels of a PromQL query, and the labels in the text that describes it.
void expect_known_names(const std::string& query, const std::string& description) {
    SCOPED_TRACE(query);
    std::set<std::string> labels{"job", "instance", "le"};
    for (const Match& use : matches(query, R"((rate\(|increase\()?(queen_\w+))")) {
        const metrics::Family* family = family_of(use[2]);
        ASSERT_NE(family, nullptr) << use[2];
        EXPECT_EQ(use[1].empty(), family->kind == metrics::Kind::gauge) << use[2];
        for (const Match& label : matches(std::string(family->labels), R"(\w+)")) {
            labels.insert(label[0]);
        }
    }
    for (const char* pattern :
         {R"(by \(([^)]*))", R"((\w+)[=!]~?")", R"(\{\{ ?(?:\$labels\.)?(\w+))"}) {
        for (const Match& list : matches(query + description, pattern)) {
            for (const Match& label : matches(list[1], R"(\w+)")) {
                EXPECT_THAT(labels, Contains(label[0]));
            }
        }
    }
}

TEST(Monitoring, AlertsUseServedMetricsAndLabels) {
    const auto rules = YAML::LoadFile(kPackaging + "monitoring/alerts.yaml")["groups"][0]["rules"];
    ASSERT_GT(rules.size(), 0u);
    for (const auto& rule : rules) {
        expect_known_names(rule["expr"].Scalar(), rule["annotations"]["summary"].Scalar());
    }
}

TEST(Monitoring, TheDashboardUsesServedMetricsAndLabels) {
    const auto dashboard = json::Document::parse(
        read_input(kPackaging + "monitoring/dashboard.json", 1 << 20).value());
    const auto panels = dashboard.value().root()["panels"];
    int queries = 0;
    for (std::size_t panel = 0; panel < panels.size(); ++panel) {
        const auto targets = panels.at(panel)["targets"];
        for (std::size_t i = 0; i < targets.size(); ++i, ++queries) {
            expect_known_names(std::string(targets.at(i)["expr"].string()),
                               std::string(targets.at(i)["legendFormat"].string()));
        }
    }
    EXPECT_GT(queries, 0);
}

TEST(Monitoring, EveryDurationIsAlsoServedInSeconds) {
    const TempDirectory data;
    auto& server = TestPostgres::shared();
    const BrokerProcess broker(
        {.config = "database: " + json::quoted(server.conninfo(server.create_database())),
         .data_directory = data.path()});
    const auto page = parse_exposition(Api(broker.port()).http.get("/metrics/prometheus").body);
    ASSERT_TRUE(page.families.contains("queen_candidates_oldest_ready_milliseconds"));
    for (const auto& entry : page.families) {
        for (const Match& name : matches(entry.first, "(.*_)(?:milli|micro)(seconds.*)")) {
            EXPECT_TRUE(page.families.contains(name[1] + name[2])) << name[0];
        }
    }
}

std::string shell(const std::string& script, const std::string& argument = "") {
    return app::run({.arguments = {"/bin/bash", "-c", "PATH=$BIN:$PATH; cd \"$0\"; " + script,
                                   kPackaging, argument},
                     .environment = {"BIN=" + build_path("bin")}})
        .value()
        .output;
}

std::string completions(const std::string& line) {
    return shell("source completion/queen.bash; COMP_LINE=$1 COMP_POINT=${#1}; _queenctl queenctl;"
                 "printf %s \"${COMPREPLY[*]}\"",
                 "queenctl " + line);
}

TEST(Packaging, BashCompletesCommandsAndTheirOptions) {
    EXPECT_EQ(completions("backu"), "backup");
    EXPECT_EQ(completions("help config sh"), "show");
    EXPECT_THAT(completions("--url http://broker:1 config "), StartsWith("check default"));
    EXPECT_EQ(completions("restore dir --ig"), "--ignore-key");
    EXPECT_EQ(completions("backup dir --ig"), "");
    EXPECT_EQ(completions("--token-file "), "");
}

TEST(Packaging, TheServiceConfigurationIsValid) {
    EXPECT_EQ(shell("queenctl config check queen.yaml"), "queen.yaml: no errors\n");
}

TEST(Packaging, AnUpgradeRestartsTheServiceOnlyIfItCanStart) {
    const TempDirectory folder;
    // The end of postinst runs in a shell that stands in for the broker and for systemd.
    const std::string script = R"sh(
        export PATH FILE=$1/queen.yaml
        printf 'listen: 0.0.0.0:6632\ndatabase: host=localhost\ndata: %s\n' "$1" >"$FILE"
        bash -c '
            systemctl() { [ "$1" != show ] || echo $$; }
            runuser() { shift 3; "$@"; }
            deb-systemd-invoke() { echo "invoked $1"; }
            eval "$0"' "$(sed -n '\|^if . -d /run/systemd|,$p' debian/postinst |
                          sed "s|/run/systemd/system|/|; s|/etc/queen/queen.yaml|$FILE|")")sh";
    EXPECT_THAT(shell(script, folder.path()),
                AllOf(HasSubstr("auth.enabled is not set"), Not(HasSubstr("invoked"))));
    EXPECT_THAT(shell("export JWT_ENABLED=false" + script, folder.path()),
                HasSubstr("invoked restart"));
}

TEST(Packaging, TheProgramsReportTheSameVersion) {
    const auto broker = shell("queend --version");
    EXPECT_THAT(broker, testing::ContainsRegex(
                            R"(^queend [0-9.]+ \(commit ([0-9a-f]{8,}|unknown), schema [0-9]+\))"));
    EXPECT_EQ(shell("queenctl --version"), "queenctl" + broker.substr(broker.find(' ')));
}

} // namespace
} // namespace queen::test
