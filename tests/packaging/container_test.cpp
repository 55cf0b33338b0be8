// The broker as Kubernetes runs it: as process 1, under an unknown uid, on a volume that root owns.
#include "postgresql/deployment.hpp"
#include "support/paths.hpp"

#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <fstream>

namespace queen::test {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;

const std::string kAsUnknownUser =
    "setpriv --reuid 54321 --regid 54322 --groups 54323 --pdeathsig KILL ";

app::Finished shell(const std::string& command) {
    return app::run({.arguments = {"/bin/sh", "-c", command}}).value();
}

/// Includes zombies.
std::vector<pid_t> children_of(pid_t parent) {
    std::vector<pid_t> children;
    for (const auto& entry : fs::directory_iterator("/proc")) {
        std::ifstream stat(entry.path() / "stat"); // PID (NAME) STATE PARENT
        pid_t pid = 0, its_parent = 0;
        std::string skipped;
        if (stat >> pid && std::getline(stat, skipped, ')') && stat >> skipped >> its_parent &&
            its_parent == parent) {
            children.push_back(pid);
        }
    }
    return children;
}

class Container : public testing::Test {
protected:
    void SetUp() override {
        if (!shell("unshare --pid --fork --mount-proc " + kAsUnknownUser + "true").succeeded()) {
            GTEST_SKIP() << "needs root and permission to create namespaces";
        }
        // The unknown user may not be able to enter the build directory.
        const auto copied =
            shell("cd " + root + " && mkdir bin volume && cp " + build_path("bin/queend") + " " +
                  build_path("bin/queenctl") + " bin && cp -r " + build_path("plugins") +
                  " plugins && chmod -R a+rX bin plugins");
        ASSERT_TRUE(copied.succeeded()) << copied.output;
        std::ofstream(root + "/run")
            << "#!/bin/sh\nexec setpriv --pdeathsig KILL unshare --pid --fork --mount-proc "
            << kAsUnknownUser << root << "/bin/queend \"$@\"\n";
        fs::permissions(root + "/run", fs::perms::owner_all);
    }
    void TearDown() override {
        if (broker) {
            broker->kill9();
        }
    }
    /// Changes the volume as the kubelet does for fsGroup, and starts the broker.
    void start() {
        ASSERT_TRUE(shell("cd " + volume +
                          " && mkdir -p lost+found && chgrp -R 54323 . && "
                          "chmod -R g+rwX . && find . -type d -exec chmod g+s {} +")
                        .succeeded());
        broker.emplace(BrokerOptions{
            .config = "",
            .data_directory = volume,
            .environment = {"PG_PORT=tcp://127.0.0.1:1", "QUEEN_MESH_PORT=tcp://127.0.0.1:1"},
            .program = root + "/run"});
        init = children_of(broker->pid()).at(0);
    }
    std::optional<int> stop() {
        kill(init, SIGTERM);
        return broker->wait(60s);
    }
    app::Finished queenctl(const std::string& words) const {
        return shell(kAsUnknownUser + root + "/bin/queenctl " + words + " --data " + volume);
    }

    TempDirectory temp;
    const std::string root = temp.path(), volume = root + "/volume";
    std::optional<BrokerProcess> broker;
    pid_t init = 0;
};

TEST_F(Container, KeepsItsDataAcrossRestartsAndLeavesNoZombies) {
    start();
    EXPECT_THAT(column(Api(broker->port()).push_ids("q", "p", {"a"}), "status"),
                ElementsAre("queued"));
    const auto queend = children_of(init);
    ASSERT_EQ(queend.size(), 1u);
    kill(children_of(queend[0]).at(0), SIGKILL); // the postmaster, whose children become orphans
    ASSERT_TRUE(broker->printed("exited unexpectedly", 60s));
    ASSERT_TRUE(eventually([&] { return Api(broker->port()).http.get("/health").status == 200; }));
    EXPECT_TRUE(eventually([&] { return children_of(init) == queend; }));

    kill(init, SIGHUP);
    EXPECT_TRUE(broker->printed("configuration reloaded", 60s));
    ASSERT_EQ(stop(), 0);
    const auto backup = queenctl("backup " + volume + "/backup");
    EXPECT_TRUE(backup.succeeded()) << backup.output;

    start();
    EXPECT_THAT(Api(broker->port()).pop("q", "wait=true").ids(), ElementsAre("a"));
    EXPECT_THAT(broker->output(), HasSubstr("PG_PORT: is ignored"));
    EXPECT_EQ(stop(), 0);
}

TEST_F(Container, Process1ExitsWithTheBrokersStatus) {
    EXPECT_EQ(BrokerProcess::run_to_end({.config = "",
                                         .data_directory = volume,
                                         .environment = {"LOG_LEVEL=loud"},
                                         .program = root + "/run"})
                  .status,
              2);
}

} // namespace
} // namespace queen::test
