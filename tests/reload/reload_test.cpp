// Reloads a running queend as an operator does: edit the file, then signal, POST or queenctl.
#include "base/descriptor.hpp"
#include "cluster/timers_bed.hpp"
#include "harness/broker_process.hpp"
#include "harness/eventually.hpp"
#include "harness/free_port.hpp"
#include "harness/sql_session.hpp"
#include "reload/verified_load.hpp"
#include "support/exposition.hpp"
#include "support/paths.hpp"
#include "support/postgres.hpp"

#include <fcntl.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <future>

namespace queen::test {
namespace {

using namespace std::chrono_literals;
using testing::ContainsRegex;
using testing::ElementsAre;
using testing::HasSubstr;

const std::string kPlainSource = build_path("fixtures/plain_c.so");

std::string variable(const char* name, const std::string& fallback) {
    const char* value = std::getenv(name);
    return value != nullptr ? value : fallback;
}

std::string route_to(const std::string& source) {
    return "candidates: {routes: [{queue: ord*, source: " + source + "}]}\n";
}

std::string extra(const std::string& name, const std::string& path,
                  const std::string& options = "") {
    return "extra_plugins: [{name: " + name + ", path: " + path + ", options: {" + options +
           "}}]\n";
}

app::Finished queenctl(std::vector<std::string> words) {
    words.insert(words.begin(), build_path("bin/queenctl"));
    return app::run({.arguments = std::move(words)}).value();
}

class Reload : public testing::Test {
protected:
    void write(const std::string& yaml) const {
        std::ofstream(file_) << yaml << "database: {sessions: 8, url: \"" << database_ << "\"}\n";
    }
    void start(const std::string& yaml = "", const std::string& program = "") {
        write(yaml);
        broker_ = std::make_unique<BrokerProcess>(
            BrokerOptions{.config = "",
                          .data_directory = directory_.path() + "/data",
                          .arguments = {"--config", file_},
                          .program = program});
    }
    /// For a file that is expected to be rejected.
    app::Finished start_another() const {
        const std::string program = build_path("bin/queend");
        return app::run({.arguments = {program, "--config", file_, "--port", "0", "--data",
                                       directory_.path() + "/other"}})
            .value();
    }
    Api api() const { return Api(broker_->port()); }
    app::Finished command(const std::string& name) const {
        return queenctl({name, "--url", "http://127.0.0.1:" + std::to_string(broker_->port())});
    }
    HttpResponse reload(const std::string& yaml) const {
        write(yaml);
        return api().http.post("/api/v1/system/reload", "");
    }
    json::Document report() const {
        return json::Document::parse(api().http.get("/api/v1/system/candidates").body).value();
    }
    /// -1 if the source is not loaded.
    std::int64_t cost(std::string_view source, std::string_view counter = "messages") const {
        const auto document = report();
        const auto sources = document.root()["sources"];
        for (std::size_t i = 0; i < sources.size(); ++i) {
            if (sources.at(i)["name"].string() == source) {
                return sources.at(i)["cost"][counter].integer().value_or(-1);
            }
        }
        return -1;
    }
    void deliver(const std::string& id) const {
        api().push_ids("orders", "p", {id});
        EXPECT_THAT(api().pop("orders", "autoAck=true&wait=true").ids(), ElementsAre(id));
    }

    TempDirectory directory_;
    const std::string file_ = directory_.path() + "/queen.yaml";
    const std::string database_ =
        TestPostgres::shared().conninfo(TestPostgres::shared().create_installed_database());
    std::unique_ptr<BrokerProcess> broker_;
};

TEST_F(Reload, AnEmptyFileIsRejected) {
    start(extra("ranked", "ranked.so") + route_to("ranked"));
    const auto reload_text = [&](const char* text) {
        std::ofstream(file_) << text;
        return api().http.post("/api/v1/system/reload", "");
    };
    for (const char* text : {"", "\n", "\xef\xbb\xbf# The first line\r\n", "---\n"}) {
        const auto response = reload_text(text);
        EXPECT_EQ(response.status, 400);
        EXPECT_THAT(response.body, HasSubstr("is empty"));
    }
    EXPECT_GE(cost("ranked"), 0);
    EXPECT_EQ(reload_text("{}").status, 200);
    EXPECT_EQ(cost("ranked"), -1);
}

TEST_F(Reload, AQueueChangesItsSourceUnderLoad) {
    const auto vendor = extra("vendor", variable("QUEEN_SWAP_PLUGIN", kPlainSource));
    start();
    VerifiedLoad load(broker_->port());
    ASSERT_TRUE(load.advance());
    for (int round = std::stoi(variable("QUEEN_SWAP_ROUNDS", "4")); round > 0; --round) {
        // The queue returns alternately to a hot-list with stale state and to a new instance.
        const auto tuned = round % 2 == 0 ? "" : extra("hotlist", "hotlist.so", "shards: 2");
        const std::pair<std::string, std::string> steps[] = {
            {"sqlscan", ""},
            {"ranked", extra("ranked", "ranked.so")},
            {"vendor", vendor},
            {"hotlist", tuned}};
        for (const auto& step : steps) {
            const auto response = reload(step.second + route_to(step.first));
            ASSERT_EQ(response.status, 200) << response.body;
            const auto before = cost(step.first);
            ASSERT_TRUE(eventually([&] {
                return load.advance() && cost(step.first) >= before + 60;
            })) << step.first;
        }
        ASSERT_EQ(cost("vendor"), -1);
    }
    EXPECT_TRUE(load.drain());
}

TEST_F(Reload, ASplitDeliversEverythingAndCountsEachArm) {
    start(
        "candidates: {routes: [{queue: orders, split: {a: hotlist, b: sqlscan, percent: 30}}]}\n");
    api().push_ids("other", "p", {"1"});
    ASSERT_EQ(api().pop("other").messages.size(), 1U);
    VerifiedLoad load(broker_->port());
    ASSERT_TRUE(eventually(
        [&] { return load.advance() && std::min(cost("hotlist"), cost("sqlscan")) > 100; }));
    ASSERT_TRUE(load.drain());

    const auto document = report();
    const auto arms = document.root()["routes"].at(0)["split"];
    EXPECT_EQ(arms.at(0)["cost"]["messages"].integer(), cost("hotlist") - 1);
    EXPECT_EQ(arms.at(1)["cost"]["messages"].integer(), cost("sqlscan"));
    const auto page = parse_exposition(api().http.get("/metrics/prometheus").body);
    EXPECT_EQ(page.value(R"(queen_source_messages_total{source="sqlscan",split="orders",arm="b"})"),
              std::to_string(cost("sqlscan")));
    const auto table = command("candidates").output;
    EXPECT_THAT(table, ContainsRegex("orders +any +hotlist 70%, sqlscan 30% .canary."));
    EXPECT_THAT(table, ContainsRegex("orders b: sqlscan +" + std::to_string(cost("sqlscan"))));
}

TEST_F(Reload, AnExperimentDeliversEverythingAndReportsRatiosPerGroup) {
    start("candidates: {routes: [{queue: orders, split: {a: hotlist, b: sqlscan, period: "
          "100ms}}]}\n");
    VerifiedLoad load(broker_->port());
    ASSERT_TRUE(eventually([&] {
        const auto document = report();
        const auto group = document.root()["routes"].at(0)["experiment"]["groups"].at(0);
        return load.advance() && group["metrics"]["throughput"]["ratio"].is(json::Kind::object);
    }));
    ASSERT_TRUE(load.drain());
    const auto table = command("candidates").output;
    EXPECT_THAT(table, HasSubstr("hotlist, sqlscan in turns of 0.1 s (experiment)"));
    EXPECT_THAT(table, ContainsRegex("Group .+ of orders, after [0-9]+ pairs of periods: "));
    EXPECT_THAT(table,
                ContainsRegex("throughput .msg/s. +[0-9,.]+ +[0-9,.]+ +[0-9,.]+ .[0-9,.]+ to "));
}

TEST_F(Reload, AWaitingPopOutlivesItsSourceAcrossAHangUp) {
    start(extra("old", "hotlist.so") + route_to("old"));
    EXPECT_THAT(broker_->output(), HasSubstr("name=old kind=queen.candidates/1 id=queen.hotlist"));
    EXPECT_THAT(broker_->output(), ContainsRegex("candidate route .*ord.*source: old"));
    auto waiting = std::async(std::launch::async,
                              [this] { return api().pop("orders", "wait=true&timeout=60000"); });
    ASSERT_TRUE(eventually([&] { return cost("old", "polls") > 1; }));

    write(extra("new", "hotlist.so") + route_to("new"));
    broker_->signal(SIGHUP);
    ASSERT_TRUE(eventually([&] { return cost("new", "polls") > 0; }));
    api().push_ids("orders", "p", {"1"});
    EXPECT_THAT(waiting.get().ids(), ElementsAre("1"));
    EXPECT_EQ(cost("new"), 1);
    EXPECT_EQ(cost("old"), -1);
    EXPECT_EQ(broker_->stop(), 0);
}

TEST_F(Reload, AnInvalidFileChangesNothingAndFailsConfigCheckAndStartupToo) {
    start(route_to("sqlscan"));
    deliver("1");
    const std::pair<std::string, const char*> cases[] = {
        {"candidates: {defualt: sqlscan}\n", "queen.yaml:1:14: candidates.defualt: is unknown"},
        {"candidates: {default: timers}\n", "'timers' is not a candidate source"},
        {route_to("timers"), "'timers' is not a candidate source"},
        {extra("x", "absent.so"), "absent.so was not found"},
        {extra("x", "mesh.so", "peers: 'localhost:99999'"), "plugin 'x': peers"},
        {extra("x", "meshpg.so", "heartbeat: 60s"), "plugin 'x': dead_threshold"},
        {"auth: {enabled: true, algorithm: RS256, public_key: garbage}\n", "auth.public_key"},
        {"auth: {enabled: true, algorithm: RS256, audience: q, jwks_url: 'https://localhost:x/'}\n",
         "auth.jwks_url: is not a valid URL"},
        {"listen: 0.0.0.0:6632\n", "but auth.enabled is not set"},
        {extra("x", "mesh.so", "listen: '*', peers: '127.0.0.1:9'"), "but no secret is set"},
        {"auth: {skip_paths: [\"/\\_\"]}\n", "auth.skip_paths"},
        {"spool: {directory: /dev/null}\n", "/dev/null"},
        {extra("hotlist", "hotlist.so", "shards: 0"), "plugin 'hotlist': shards"},
        {"extra_plugins: [{name: sqlscan, path: sqlscan.so, options: {hints: 2}},"
         "{name: x, path: " +
             build_path("fixtures/bad_create.so") + "}]\n",
         "plugin 'x'"}};
    for (const auto& [yaml, message] : cases) {
        write(yaml);
        for (const auto& result :
             {command("reload"), queenctl({"config", "check", file_}), start_another()}) {
            EXPECT_FALSE(result.succeeded()) << yaml;
            EXPECT_THAT(result.output, HasSubstr(message));
        }
    }
    EXPECT_THAT(reload(extra("timers", "hotlist.so")).body, HasSubstr("use another name"));
    std::filesystem::remove(file_);
    broker_->signal(SIGHUP);
    EXPECT_TRUE(broker_->printed("nothing changed: " + file_ + ": ", 60s));
    deliver("2");
    EXPECT_EQ(cost("sqlscan"), 2);
    write(route_to("sqlscan"));
    EXPECT_EQ(command("reload").output, "No changes.\n");
}

TEST_F(Reload, FailsWhileASecurityOptionNeedsARestart) {
    start();
    for (const std::string& yaml : {"auth: {enabled: true, secret: " + std::string(32, 's') + "}\n",
                                    "encryption: {key: " + std::string(64, 'a') + "}\n"}) {
        write(yaml);
        const auto result = command("reload");
        EXPECT_FALSE(result.succeeded()) << yaml;
        EXPECT_THAT(result.output, HasSubstr("are not in effect; restart the broker"));
    }
    write("");
    EXPECT_TRUE(command("reload").succeeded());
}

TEST_F(Reload, TheDiffSeparatesAppliedChangesFromThoseThatNeedARestart) {
    start();
    deliver("1");
    write("segments: {zstd_level: 5}\n" + extra("peers", "meshpg.so") + route_to("sqlscan"));
    const std::string pending = "Needs a restart:\n"
                                "- segments.zstd_level: 1\n"
                                "+ segments.zstd_level: 5\n";
    EXPECT_EQ(command("reload").output,
              "Applied:\n+ plugins.peers.path: meshpg.so\n"
              "+ candidates.routes[0]: {queue: \"ord*\", source: sqlscan}\n" +
                  pending);
    EXPECT_EQ(command("reload").output, pending);
    EXPECT_EQ(cost("hotlist"), 1) << "an unchanged source keeps its instance";
    EXPECT_TRUE(queenctl({"config", "check", file_}).succeeded());

    write("plugins: [{name: hotlist, path: hotlist.so, options: {shards: 2}}]\n");
    EXPECT_THAT(command("reload").output, testing::Not(HasSubstr("Needs a restart")));
    EXPECT_EQ(cost("hotlist"), 0);
    EXPECT_THAT(api().http.get("/status").body, HasSubstr(R"("firing":false)"));
    EXPECT_THAT(queenctl({"config", "check", file_}).output, HasSubstr("warning: no timer plugin"));
}

TEST_F(Reload, TheTimerDriverIsSwappedWhileTimersFire) {
    // The lease outlasts the test, so a timer that an old driver failed to release never fires.
    const std::string drivers[] = {
        ", {name: timers, path: timers.so, options: {lease: 10m, parallelism: 2}}",
        ", {name: other, path: timers.so, options: {lease: 10m}}", "",
        ", {name: timers, path: timers.so, options: {lease: 10m}}"};
    const auto plugins = [&](std::size_t swap) {
        return "plugins: [{name: hotlist, path: hotlist.so}" + drivers[swap % 4] + "]\n";
    };
    start(plugins(3));
    // Deduplication would hide a timer that fired twice.
    ASSERT_EQ(api().configure("jobs", R"({"dedupWindowSeconds":0})").status, 200);
    SqlSession sql(database_);
    const auto stored = [&] {
        return sql.integer(
            "select coalesce(sum(last_offset + 1), 0)::bigint from queen.log_partitions");
    };
    std::vector<std::string> scheduled;
    std::jthread producer([&](const std::stop_token& stop) {
        for (Api client = api(); !stop.stop_requested();) {
            std::vector<TimerOpText> ops;
            for (int i = 0; i < 20; ++i) {
                const auto& id = scheduled.emplace_back(std::to_string(scheduled.size()));
                ops.push_back(
                    {.key = id, .transaction_id = id, .partition = "p" + std::to_string(i % 4)});
            }
            timer_ops(client, "jobs", ops);
        }
    });
    for (std::size_t swap = 0; swap < 20; ++swap) {
        const auto response = reload(plugins(swap));
        ASSERT_THAT(response.body, HasSubstr(R"("restartRequired":[])"));
        const auto before = stored();
        ASSERT_TRUE(drivers[swap % 4].empty() ||
                    eventually([&] { return stored() >= before + 40; }))
            << swap;
    }
    producer = {};
    sql.wait_for(kNoTimer);

    std::vector<std::string> received;
    for (std::vector<std::string> ids;
         !(ids = api().pop("jobs", "autoAck=true&batch=1000&partitions=4").ids()).empty();) {
        received.insert(received.end(), ids.begin(), ids.end());
    }
    std::ranges::sort(received);
    std::ranges::sort(scheduled);
    EXPECT_EQ(received, scheduled);
}

TEST_F(Reload, TheMeshIsSwappedWhileMessagesFlow) {
    const std::string ports[] = {std::to_string(free_port()), std::to_string(free_port())};
    const auto tcp = [&](std::size_t self, const std::string& name, const std::string& heartbeat) {
        return "{name: " + name + ", path: mesh.so, options: {port: " + ports[self] +
               ", peers: '127.0.0.1:" + ports[1 - self] + "', heartbeat: " + heartbeat + "}}";
    };
    // The short reseed interval recovers the hints that are lost during a swap.
    const auto plugins = [](const std::string& meshes) {
        return "plugins: [{name: hotlist, path: hotlist.so, options: {reseed: 1s}}, " + meshes +
               "]\n";
    };
    const std::string postgres = "{name: pg, path: meshpg.so}";
    // New options, a new name on the same port, another plugin, and back.
    const std::string steps[] = {tcp(0, "net", "500ms"), tcp(0, "renamed", "1s"), postgres,
                                 tcp(0, "net", "1s")};
    start(plugins(steps[3]));
    const BrokerProcess peer({.config = plugins(tcp(1, "net", "1s") + ", " + postgres) +
                                        "database: {sessions: 8, url: \"" + database_ + "\"}\n",
                              .data_directory = directory_.path() + "/peer"});
    const auto heard = [](std::uint16_t port) {
        const auto body = HttpClient(port).get("/internal/api/inter-instance/stats").body;
        return json::Document::parse(body)->root()["hints"]["heard"]["stored"].integer().value();
    };
    VerifiedLoad load(broker_->port(), peer.port());
    for (std::size_t swap = 0; swap < 20; ++swap) {
        const auto response = reload(plugins(steps[swap % 4]));
        ASSERT_THAT(response.body, HasSubstr(R"("restartRequired":[])"));
        const auto here = heard(broker_->port());
        const auto there = heard(peer.port());
        ASSERT_TRUE(eventually([&] {
            return load.advance() && heard(broker_->port()) > here + 8 &&
                   heard(peer.port()) > there + 8;
        })) << swap;
    }
    EXPECT_TRUE(load.drain());
    const auto page = parse_exposition(api().http.get("/metrics/prometheus").body);
    EXPECT_EQ(page.value(R"(queen_mesh_listen_failures_total{plugin="net"})"), "0");
}

TEST_F(Reload, AMeshThatFailsToStartIsReportedAndTriedAgain) {
    start(extra("peers", "meshpg.so"));
    const auto broken = extra("peers", build_path("fixtures/mesh_bad_start.so"));
    for (int attempt = 0; attempt < 2; ++attempt) {
        EXPECT_THAT(reload(broken).body, HasSubstr("runs without it until the next reload"));
        EXPECT_THAT(command("mesh").output, HasSubstr("no mesh plugin"));
    }
    deliver("1");
    EXPECT_THAT(reload(extra("peers", "meshpg.so")).body, HasSubstr(R"("warnings":[])"));
    EXPECT_THAT(command("mesh").output, HasSubstr("peers"));
    EXPECT_EQ(broker_->stop(), 0);
}

TEST_F(Reload, AReplacedLibraryFileIsLoaded) {
    const auto library = directory_.path() + "/mine.so";
    const auto yaml =
        "plugins: [{name: mine, path: " + library + "}]\ncandidates: {default: mine}\n";
    std::filesystem::copy(kPlainSource, library);
    start(yaml);
    for (const char* id : {"1", "2"}) { // the second build has the plugin id of the first
        std::filesystem::remove(library);
        std::filesystem::copy(build_path("plugins/sqlscan.so"), library);
        EXPECT_THAT(reload(yaml).body, HasSubstr(R"("applied":[{"option":"plugins.mine.build")"));
        EXPECT_EQ(report().root()["sources"].at(0)["id"].string(), "queen.sqlscan");
        deliver(id);
        EXPECT_EQ(cost("mine"), 1);
    }
}

TEST_F(Reload, ClosingTheTerminalStopsTheBroker) {
    {
        const Descriptor terminal(posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC));
        ASSERT_EQ(unlockpt(terminal.get()), 0);
        // The child is a session leader, so opening the terminal makes it the controlling one.
        const auto script = directory_.path() + "/in-terminal";
        std::ofstream(script) << "#!/bin/sh\nexec env --default-signal=HUP '" +
                                     build_path("bin/queend") + "' \"$@\" <"
                              << ptsname(terminal.get());
        std::filesystem::permissions(script, std::filesystem::perms::owner_all);
        start("", script);
        broker_->signal(SIGHUP);
        ASSERT_TRUE(broker_->printed("configuration reloaded", 60s));
    }
    EXPECT_EQ(broker_->wait(60s), 0);
}

} // namespace
} // namespace queen::test
