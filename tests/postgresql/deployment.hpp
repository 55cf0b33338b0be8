// The servers around a broker: a primary, a standby and PgBouncer.
#pragma once
#include "harness/api.hpp"
#include "harness/broker_process.hpp"
#include "harness/eventually.hpp"
#include "harness/sql_session.hpp"
#include "support/postgres.hpp"

#include <gmock/gmock.h>

#include <functional>

namespace queen::test {

/// A server process with its own directory. It runs as the database user and ends with the object.
class Daemon {
public:
    Daemon();
    ~Daemon() { stop(); }

    const std::string& directory() const { return directory_; }
    void run(std::vector<std::string> arguments) const; ///< a setup command; throws if it fails
    /// Returns when `conninfo` accepts connections.
    void start(std::vector<std::string> arguments, const std::string& conninfo);
    /// Returns at once.
    void launch(std::vector<std::string> arguments);
    std::string log() const; ///< what the process has printed
    void stop();
    void signal(int number) const { process_->signal(number); }

private:
    std::string log_file() const { return temp_.path() + "/log"; }

    TempDirectory temp_;
    std::string directory_ = temp_.path() + "/server";
    app::Account account_;
    std::optional<app::Process> process_;
};

/// A streaming replica.
class Standby {
public:
    explicit Standby(const TestPostgres& primary);
    void start();
    void stop() { daemon_.stop(); }
    const std::string& host() const { return daemon_.directory(); }
    std::string conninfo(const std::string& database) const;

private:
    Daemon daemon_;
};

/// PgBouncer on the loopback interface. It offers TLS with a certificate for "db.test".
class PgBouncer {
public:
    /// @param settings lines for the [pgbouncer] section
    PgBouncer(const TestPostgres& server, const std::string& settings);
    /// @param host the server's socket directory
    PgBouncer(const std::string& host, const std::string& settings);
    std::string conninfo(const std::string& database) const;
    std::uint16_t port() const { return port_; }
    std::string certificate() const { return daemon_.directory() + "/tls.crt"; }
    void signal(int number) const { daemon_.signal(number); }

private:
    Daemon daemon_;
    std::uint16_t port_;
};

/// The path of one of PostgreSQL's programs.
std::string server_program(const std::string& name);
std::string socket_directory(const TestPostgres& server);
/// Writes tls.crt and tls.key into the daemon's directory.
void make_certificate(const Daemon& daemon);
/// @param database_options further keys under `database`, such as "sessions: 4"
BrokerOptions broker_options(const std::string& url, const std::string& database_options = {});
BrokerOptions with_meshpg(BrokerOptions options);
/// Pushes, pops and acknowledges from many clients at once; every request must succeed.
void expect_concurrent_traffic_succeeds(const BrokerProcess& broker);
/// Expects status 503 with a Retry-After header.
void expect_retry_later(const HttpResponse& response);

/// A fresh database on the shared server. Server settings are reset after the test.
class DeploymentTest : public testing::Test {
protected:
    void TearDown() override;
    /// ALTER SYSTEM and a reload.
    void configure_server(const std::string& name, const std::string& value);
    void disconnect_brokers();
    std::int64_t stored_messages();

    TestPostgres& server = TestPostgres::shared();
    std::string database = server.create_database();
    std::string url = server.conninfo(database);
    SqlSession sql{url +
                   " options='-c synchronous_commit=local -c default_transaction_read_only=off'"};
};

} // namespace queen::test
