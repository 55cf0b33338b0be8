#pragma once
#include "app/embedded/embedded_postgres.hpp"
#include "harness/broker_process.hpp"
#include "harness/temp_directory.hpp"
#include "load/http_connection.hpp"

#include <optional>

namespace queen::bench {

/// Returns the value of a result or throws its error.
template <class T, class Exception = std::runtime_error>
T require(Result<T> result) {
    if (!result) {
        throw Exception(result.error().message);
    }
    if constexpr (!std::is_void_v<T>) {
        return std::move(*result);
    }
}

/// CPU time in seconds. A value is missing if its process is not known.
struct CpuTimes {
    std::optional<double> broker, postgres;
    double generator = 0;

    CpuTimes operator-(const CpuTimes& earlier) const;
};

/// The brokers and the database under measurement. It starts those that the options do not name
/// and stops them in its destructor.
class Deployment {
public:
    struct Options {
        std::string url;      ///< of a running broker
        std::string database; ///< libpq connection string of a running server
        std::string queend;   ///< the program to start; empty for the default one
        std::string config;   ///< YAML for that program
        pid_t broker_pid = 0;
        pid_t postgres_pid = 0;
        std::map<std::string, std::string> postgres_settings{}; ///< for a server that is started
    };

    explicit Deployment(Options options);
    ~Deployment();

    /// Starts a new broker on an empty database, as far as this object owns them.
    void reset();
    /// Replaces the running brokers with `count` new ones. Does nothing if a URL was given.
    void restart_brokers(std::size_t count);
    void stop_brokers(); ///< see stop_broker()

    /// The first of the brokers that this object started.
    test::BrokerProcess& broker() const { return *brokers_.at(0); }
    Endpoint endpoint(std::size_t broker = 0) const;
    /// Empty if a URL was given without a database.
    std::string conninfo() const { return postgres_ ? postgres_->conninfo() : options_.database; }
    bool owns_database() const noexcept { return postgres_ != nullptr; }

    /// The brokers and the PostgreSQL processes, as far as they are known.
    std::vector<pid_t> processes() const;
    CpuTimes cpu() const;
    /// The bytes of WAL that the database server has written so far, if it is known.
    std::optional<double> wal_bytes() const;
    std::optional<double> broker_rss_mib() const;

private:
    const Options options_;
    test::TempDirectory directory_;
    std::unique_ptr<app::EmbeddedPostgres> postgres_;
    std::vector<std::unique_ptr<test::BrokerProcess>> brokers_;
};

/// Stops a broker. @throws std::runtime_error with its output unless it exits with status 0, which
/// it does not after a crash or a sanitizer report
void stop_broker(test::BrokerProcess& broker);

} // namespace queen::bench
