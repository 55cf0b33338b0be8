#include "app/embedded/cluster_directory.hpp"
#include "embedded_postgres_fixture.hpp"

#include <gmock/gmock.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>

namespace queen::app {
namespace {

using ClusterDirectory = EmbeddedPostgresTest;

TEST_F(ClusterDirectory, SettingsApplyAfterPgUpgradeHasReplacedPostgresqlConf) {
    ASSERT_TRUE(start(options()));
    const std::string cluster = data() + "/postgres";
    std::ofstream(cluster + "/postgresql.conf") << "#include 'queen.conf'\nmax_connections = 99";
    ASSERT_TRUE(replace_file(cluster + "/local.conf", "jit = on\n", database_account().value()));
    const auto server = start(options());
    ASSERT_TRUE(server);
    EXPECT_EQ(query(server->conninfo(), "show max_connections"), "20");
    EXPECT_EQ(query(server->conninfo(), "show jit"), "on");
    EXPECT_FALSE(include_broker_settings(cluster, database_account().value()).value());
}

TEST_F(ClusterDirectory, InitdbsReasonIsReportedWithoutASeverity) {
    std::ofstream(path("initdb")) << "#!/bin/sh\necho first; echo 'initdb: no such user'; exit 1\n";
    ASSERT_EQ(chmod(path("initdb").c_str(), 0755), 0);
    const auto made = run_initdb(path(""), data(), database_account().value(), false);
    ASSERT_FALSE(made);
    EXPECT_THAT(made.error().message, testing::EndsWith("status 1: initdb: no such user"));
}

} // namespace
} // namespace queen::app
