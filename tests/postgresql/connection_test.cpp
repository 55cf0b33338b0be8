#include "cluster/tcp_proxy.hpp"
#include "postgresql/deployment.hpp"

#include <libpq-fe.h>

#include <fstream>

namespace queen::test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

class Connection : public DeploymentTest {
protected:
    /// @return a URL for a new role that owns the database
    std::string create_owner(const std::string& role, const std::string& attributes) {
        sql.script("create role " + role + " login " + attributes);
        sql.script("alter database " + database + " owner to " + role);
        return url + " user=" + role;
    }
    /// Waits until meshpg is connected. @return its backend's process id
    std::string await_meshpg() {
        const std::string rows = " from pg_stat_activity where application_name = 'queen-meshpg' "
                                 "and datname = current_database() and query like '%pg_notify%'";
        sql.wait_for("count(*) = 1" + rows);
        return sql.one("select pid" + rows);
    }
    static std::string startup_error(const std::string& conninfo) {
        const auto exit = BrokerProcess::run_to_end(broker_options(conninfo));
        EXPECT_NE(exit.status, 0);
        return exit.output;
    }
};

TEST_F(Connection, ALimitBelowThePoolSizeFailsNoRequestAndWarnsOnce) {
    BrokerProcess broker(
        broker_options(create_owner("limited", "connection limit 3"), "sessions: 16"));
    expect_concurrent_traffic_succeeds(broker);
    constexpr std::string_view kWarning = "fewer connections than database.sessions";
    ASSERT_TRUE(broker.printed(kWarning, 60s));
    const std::string log = broker.output();
    EXPECT_EQ(log.find(kWarning), log.rfind(kWarning));
    EXPECT_THAT(log, HasSubstr("too many connections for role"));
}

TEST_F(Connection, ALatin1DatabaseIsRejectedUnlessItAlreadyHasTheSchema) {
    sql.script("create database latin encoding 'LATIN1' locale 'C' template template0");
    EXPECT_THAT(startup_error(server.conninfo("latin")), HasSubstr("encoding is LATIN1, not UTF8"));
    EXPECT_EQ(server.execute("latin", "select to_regnamespace('queen')"), "");

    server.execute(
        "latin",
        "create schema queen; comment on schema queen is 'queen broker schema, version 2'");
    const BrokerProcess broker(broker_options(server.conninfo("latin")));
    EXPECT_THAT(broker.output(), HasSubstr("encoding is LATIN1, not UTF8"));
}

TEST_F(Connection, AMisspelledVariableIsReportedWithoutItsValue) {
    auto options = broker_options(url);
    options.environment = {"PG_PASWORD=hush", "PG_SSLMODE=require", "PG_MAJOR=15"};
    const std::string log = BrokerProcess(options).output();
    EXPECT_THAT(log, testing::ContainsRegex("PG_PASWORD.*did you mean PG_PASSWORD"));
    EXPECT_THAT(log, HasSubstr("PG_SSLMODE: is not a known variable"));
    EXPECT_THAT(log, testing::Not(testing::ContainsRegex("hush|PG_MAJOR")));
}

TEST_F(Connection, ATlsFailureGivesTheReason) {
    const PgBouncer pooler(server, "");
    const Daemon stranger;
    make_certificate(stranger);
    const std::string verified = pooler.conninfo(database) + " sslmode=verify-full sslrootcert=";
    EXPECT_THAT(startup_error(verified + stranger.directory() + "/tls.crt host=db.test"),
                HasSubstr("certificate verify failed"));
    EXPECT_THAT(startup_error(verified + pooler.certificate() + " host=other.test"),
                HasSubstr("does not match host name"));
}

TEST_F(Connection, ASilentFirstHostIsNotTriedAgain) {
    const PgBouncer first(server, "");
    TcpProxy proxy(first.port());
    proxy.black_hole();
    const BrokerProcess broker(broker_options(url + " connect_timeout=2 host=127.0.0.1," +
                                              socket_directory(server) +
                                              " port=" + std::to_string(proxy.port()) + ",5432"));
    proxy.pass(); // an attempt would now succeed and show up in the pooler
    // A connection that fails during its set-up rightly tries the other host, so those are spared.
    sql.script("select pg_terminate_backend(pid, 30000) from pg_stat_activity where datname = "
               "current_database() and query like '%queen.%' and pid <> pg_backend_pid()");
    expect_concurrent_traffic_succeeds(broker);
    const std::unique_ptr<PGconn, decltype(&PQfinish)> console(
        PQconnectdb(first.conninfo("pgbouncer").c_str()), PQfinish);
    EXPECT_EQ(SqlRows(PQexec(console.get(), "show clients")).size(), 1u) << "only this console";
}

TEST_F(Connection, MeshPgOutlivesTheIdleSessionTimeout) {
    sql.script("alter database " + database + " set idle_session_timeout = '1s'");
    const BrokerProcess broker(with_meshpg(broker_options(url)));
    const std::string pid = await_meshpg();
    const SqlSession idle_since_later(url);
    sql.wait_for("not exists (select from pg_stat_activity where pid = $1)",
                 {idle_since_later.pid()});
    EXPECT_EQ(await_meshpg(), pid);
}

TEST_F(Connection, NewConnectionsUseARotatedPassword) {
    const std::string owner = create_owner("rotating", "password 'old'");
    std::ofstream(sql.one("show hba_file"))
        << "local all rotating scram-sha-256\nlocal all,replication all trust\n";
    configure_server("work_mem", "5MB"); // waits for the reload
    ASSERT_THROW(SqlSession{owner + " password=new"}, SqlError);
    const TempDirectory secrets;
    const std::string file = secrets.path() + "/url";
    std::ofstream(file) << owner << " password=old\n";
    BrokerProcess broker(with_meshpg(broker_options("file:" + file)));
    Api api(broker.port());
    const auto reconnects = [&] {
        const std::string pid = await_meshpg();
        disconnect_brokers();
        return eventually([&] { return api.http.get("/health").status == 200; }) &&
               await_meshpg() != pid;
    };
    std::ofstream(file) << owner << " password=new\n";
    sql.script("alter role rotating password 'new'");
    EXPECT_TRUE(reconnects());

    std::ofstream(file) << "half-written-secret";
    EXPECT_TRUE(reconnects());
    EXPECT_TRUE(broker.printed("keeping the previous URL", 60s));
    EXPECT_THAT(broker.output(), testing::Not(HasSubstr("half-written-secret")));
}

} // namespace
} // namespace queen::test
