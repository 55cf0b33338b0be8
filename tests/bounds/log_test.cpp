// A broker whose standard error accepts nothing.
#include "bounds/support.hpp"
#include "harness/broker_process.hpp"
#include "support/paths.hpp"
#include "support/postgres.hpp"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace queen::test {
namespace {

class BrokenLog : public testing::Test {
protected:
    /// @param redirect shell commands that set up the broker's standard error
    BrokerOptions options(const std::string& redirect) {
        const std::string script = directory_.path() + "/broker";
        std::ofstream(script) << "#!/bin/sh\n"
                              << redirect << "\nexec " + build_path("bin/queend") + " \"$@\"\n";
        std::filesystem::permissions(script, std::filesystem::perms::owner_all);
        return {.config = "database: " +
                          json::quoted(server_.conninfo(server_.create_installed_database())),
                .data_directory = directory_.path() + "/data",
                .program = script};
    }

    TempDirectory directory_;
    TestPostgres& server_ = TestPostgres::shared();
};

TEST_F(BrokenLog, AFullPipeBlocksNeitherReconnectingNorStopping) {
    const std::string fifo = directory_.path() + "/fifo";
    ASSERT_EQ(mkfifo(fifo.c_str(), 0600), 0);
    const app::UniqueFd pipe(open(fifo.c_str(), O_RDWR | O_NONBLOCK | O_CLOEXEC));
    BrokerProcess broker(options("exec 2>" + fifo));
    while (write(pipe.get(), "x", 1) == 1) {
    }

    server_.kill9();
    Api api(broker.port());
    for (int i = 0; i < 3; ++i) { // the pool logs the outage while it holds its mutex
        EXPECT_EQ(api.push_ids("q", "p", {"a"}).status, 503);
    }
    server_.restart();
    EXPECT_EQ(api.pop("q", "wait=true&timeout=3000").status, 204); // outlasts the pool's backoff
    EXPECT_EQ(api.push_ids("q", "p", {"a"}).status, 201);
    EXPECT_EQ(broker.stop(), 0);
}

TEST_F(BrokenLog, LinesThatCannotBeWrittenAreCounted) {
    const std::string log = directory_.path() + "/log";
    // A sparse file that has reached the limit of a file's size.
    const std::string at_limit = "truncate -s 1G " + log + "; ulimit -f 1048576; exec 2>>" + log;
    for (const std::string& redirect : {std::string("exec 2>/dev/full"), at_limit}) {
        BrokerProcess broker(options(redirect));
        Api api(broker.port());
        EXPECT_EQ(api.push_ids("q", "p", {"a"}).status, 201) << redirect;
        EXPECT_TRUE(eventually([&] { return metric(api, "queen_log_dropped_lines_total") > 0; }))
            << redirect;
        EXPECT_EQ(broker.stop(), 0) << redirect;
    }
}

} // namespace
} // namespace queen::test
